// A member of a classic group. The member joins the group, and then commits increasing offsets for one partition.
// Before each commit, it checks that the coordinator still has the last acknowledged commit.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_GROUP_MEMBER_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_GROUP_MEMBER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "simulator/cluster/ledger.h"
#include "wire/messages/group_offsets.h"

namespace quorate::cluster_simulator {

inline constexpr char kPermanentTopic[] = "permanent";  // never deleted, so its committed offsets stay

class GroupMember {
 public:
  GroupMember(Cluster* cluster, Ledger* ledger, int32_t partition)
      : cluster_(cluster), ledger_(ledger), partition_(partition) {}

  // Joins the group if the member isn't in it. Otherwise checks the last acknowledged commit, and commits a new offset.
  // Does nothing while a request is in flight.
  void Poll();

  [[nodiscard]] size_t commits() const { return acknowledged_.size(); }
  [[nodiscard]] int16_t last_error() const { return last_error_; }

 private:
  template <typename Response, typename Request, typename Done>
  void Send(int broker, const Request& request, int16_t version, absl::Duration timeout, Done done);
  void Join(int coordinator);
  void Sync(int coordinator);
  [[nodiscard]] int64_t StoredOffset(const wire::OffsetFetchResponse::Partition& found) const;
  void CheckCommitted(int coordinator, PartitionHistory* log);
  void Commit(int coordinator, PartitionHistory* log);
  bool Succeeded(int16_t error);

  Cluster* const cluster_;
  Ledger* const ledger_;
  const int32_t partition_;
  std::string member_id_;
  int32_t generation_ = -1;  // -1: the member must join
  bool in_flight_ = false;
  int16_t last_error_ = 0;
  std::vector<RecordId> acknowledged_;  // the ids of the acknowledged commits; each id is also the committed offset
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_GROUP_MEMBER_H_
