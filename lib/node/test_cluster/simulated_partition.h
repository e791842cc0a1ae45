// File: node/test_cluster/simulated_partition.h
//
// One partition in SimulatePartitions: a leader that applies each record at once, and a follower that applies them
// later and in other groups. All that the follower does is compared with what the leader did.
//
// The application's exceptions pass through. Not thread-safe.
#ifndef QUORATE_NODE_TEST_CLUSTER_SIMULATED_PARTITION_H_
#define QUORATE_NODE_TEST_CLUSTER_SIMULATED_PARTITION_H_

#include <memory>
#include <string>
#include <vector>

#include "node/test_cluster/simulated_replica.h"
#include "quorate/cluster_member.h"

namespace quorate::node {

class SimulatedPartition {
 public:
  // `topic` and `random` outlive this object. The replicas get folders in `directory`.
  SimulatedPartition(const DeclaredTopic& topic, PartitionId id, std::string directory, Random* random);

  absl::Status Found(absl::Time time);
  // A record that fails `validate` or its trial isn't logged, and counts as refused.
  absl::StatusOr<RecordEffects> Append(std::string data, std::string sender, absl::Time time);
  // The follower applies all that it lacks, and the states are compared.
  absl::Status CatchUp();
  // These three catch up first.
  absl::Status ElectFollower();
  absl::Status RestartFollower();
  absl::Status ReplaceFollower();

  [[nodiscard]] SimulatedReplica& leader() const { return *leader_; }
  [[nodiscard]] const DeclaredTopic& topic() const { return topic_; }
  [[nodiscard]] const std::string& name() const { return name_; }

 private:
  std::unique_ptr<SimulatedReplica> NewReplica();
  absl::Status CompareStates();
  [[nodiscard]] absl::Status Difference(absl::string_view what, absl::string_view leaders,
                                        absl::string_view followers) const;

  const DeclaredTopic& topic_;
  const PartitionId id_;
  const std::string name_;
  const std::string directory_;
  Random* const random_;
  QuorumOptions options_;
  int replicas_made_ = 0;
  bool has_copied_ = false;
  LogPosition end_{Epoch(1), Offset(0)};
  std::unique_ptr<SimulatedReplica> leader_;
  std::unique_ptr<SimulatedReplica> follower_;
  std::vector<SimulatedRecord> unapplied_;  // by the follower
  std::vector<RecordEffects> expected_;     // of those
};

// Quotes the beginning of an application's bytes.
std::string QuotedStart(absl::string_view bytes);

}  // namespace quorate::node

#endif  // QUORATE_NODE_TEST_CLUSTER_SIMULATED_PARTITION_H_
