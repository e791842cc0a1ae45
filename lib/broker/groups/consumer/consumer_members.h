// File: broker/groups/consumer/consumer_members.h
//
// The members of a consumer group (KIP-848). Each member has a subscription, a current assignment, a target assignment
// and deadlines. This class appends a record to __consumer_offsets for each change. Epochs are in consumer_epochs.h.
//
// Calls must come from one thread at a time.
#ifndef QUORATE_BROKER_GROUPS_CONSUMER_CONSUMER_MEMBERS_H_
#define QUORATE_BROKER_GROUPS_CONSUMER_CONSUMER_MEMBERS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "broker/groups/consumer/assignor.h"
#include "broker/groups/consumer/consumer_records.h"
#include "broker/groups/consumer/consumer_topics.h"
#include "broker/groups/group.h"
#include "wire/errors.h"

namespace quorate::groups {

// Special values of the member epoch in a heartbeat. There is a third special value, -1, which has no constant. A
// member sends -1 to leave for good.
inline constexpr int32_t kEpochOfJoin = 0;      // a member joins or rejoins
inline constexpr int32_t kEpochOfAbsence = -2;  // a static member leaves temporarily

struct ConsumerMember {
  std::string id;
  MemberValue info;           // the subscription and settings
  MemberAssignmentValue has;  // the current assignment and the member epoch
  Partitions target;          // the target assignment
  Instant alive_until;        // the end of the session
  // The end of the member's rebalance timeout. For a KIP-848 member, this is the deadline for revoking partitions. For
  // a member on the classic protocol, it is the deadline for the next JoinGroup or SyncGroup.
  Instant done_by = Instant::Infinite();
  bool is_logged = false;    // whether `info` has been written to __consumer_offsets
  size_t counted_bytes = 0;  // the member's part of ConsumerMembers::bytes()
};

class ConsumerMembers {
 public:
  struct Newcomer {
    const std::string& id;
    const std::optional<std::string>& instance_id;
    bool is_classic = false;
  };

  struct Refusal {
    wire::ErrorCode error = wire::kNone;
    std::string message;
  };

  // The arguments belong to the group, and must outlive this object.
  ConsumerMembers(const std::string& group_id, ConsumerTopics* topics, Alarm* alarm)
      : group_id_(group_id), topics_(*topics), alarm_(alarm) {}

  // Replays one record of a member. The log may still hold some records of a member that has left. Start() discards
  // such members after the replay.
  absl::Status Replay(RecordType type, const std::string& member_id, std::optional<absl::string_view> value);
  void Start(Event* event);

  // ---- Joining and leaving ----
  // Returns null if the member is refused.
  ConsumerMember* Join(Event* event, const Newcomer& newcomer, Refusal* refusal);
  // Adds a member, even if the group has reached its maximum size.
  ConsumerMember* Add(const std::string& id, const std::optional<std::string>& instance_id);
  void Remove(Event* event, const std::string& id);
  // Removes members that have missed a deadline. Returns whether a member was removed.
  bool DropLate(Event* event);
  // Returns the members whose broker is gone (hosted_members.h).
  [[nodiscard]] std::vector<std::string> Orphans(const MetadataImage& image) const;
  // Removes them. Returns whether a member was removed.
  bool DropOrphans(Event* event);
  void KeepAlive(const Event& event, ConsumerMember* member);
  void StartRebalanceTimeout(const Event& event, ConsumerMember* member);

  // ---- Subscriptions and partitions ----
  // Replaces the member's subscription and settings with `info`. Returns true if the group needs a new assignment.
  bool Update(Event* event, ConsumerMember* member, MemberValue info);
  void SetTarget(Event* event, ConsumerMember* member, Partitions target);
  void SetAssignment(Event* event, ConsumerMember* member, MemberAssignmentValue next);
  // Returns true if no member owns the partition. A member that is still revoking the partition counts as its owner.
  [[nodiscard]] bool IsFree(const PartitionId& id) const { return !held_.contains({id.topic, id.partition}); }

  // ---- Looking up ----
  // Returns null if there is no such member.
  [[nodiscard]] const ConsumerMember* Find(const std::string& id) const;
  [[nodiscard]] ConsumerMember* Find(const std::string& id) {
    return const_cast<ConsumerMember*>(std::as_const(*this).Find(id));
  }
  [[nodiscard]] const std::string& group_id() const { return group_id_; }
  [[nodiscard]] const StaticMembers& instances() const { return instances_; }
  // An estimate of the memory that the members take, from Start on.
  [[nodiscard]] size_t bytes() const { return bytes_; }
  [[nodiscard]] size_t size() const { return members_.size(); }
  [[nodiscard]] bool empty() const { return members_.empty(); }
  [[nodiscard]] auto begin() { return members_.begin(); }
  [[nodiscard]] auto end() { return members_.end(); }
  [[nodiscard]] auto begin() const { return members_.begin(); }
  [[nodiscard]] auto end() const { return members_.end(); }

 private:
  ConsumerMember* Admit(const Event& event, const Newcomer& newcomer, Refusal* refusal);
  ConsumerMember* TakeOver(Event* event, ConsumerMember* old, const std::string& id);
  void AppendTombstones(Event* event, const std::string& id) const;
  // Removes the partitions of unsubscribed topics from the member's target assignment.
  void TrimTarget(Event* event, ConsumerMember* member);
  void Hold(const MemberAssignmentValue& assignment, int32_t by);
  void Recount(ConsumerMember* member);

  const std::string& group_id_;
  ConsumerTopics& topics_;
  Alarm* const alarm_;
  std::map<std::string, ConsumerMember> members_;
  StaticMembers instances_;
  size_t bytes_ = 0;
  // The number of owners of each partition. A member that has yet to revoke a partition counts as an owner. Each count
  // is 1 if the log is consistent.
  absl::flat_hash_map<std::pair<TopicId, int32_t>, int32_t> held_;
};

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_CONSUMER_CONSUMER_MEMBERS_H_
