// File: groups/consumer_members.h
//
// The members of a consumer group: what each has said, the partitions that it has and is to have, and its deadlines.
// Each change is appended to the log here. Nothing here knows of epochs (consumer_epochs.h).
//
// One thread at a time.
#ifndef QUORATE_GROUPS_CONSUMER_MEMBERS_H_
#define QUORATE_GROUPS_CONSUMER_MEMBERS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "groups/assignor.h"
#include "groups/consumer_records.h"
#include "groups/consumer_topics.h"
#include "groups/group.h"
#include "groups/static_members.h"

namespace quorate::groups {

// Values of a member's epoch with a meaning of their own. A member that leaves for good sends -1.
inline constexpr int32_t kEpochOfJoin = 0;
inline constexpr int32_t kEpochOfAbsence = -2;  // of a member with an instance id that will be back

struct ConsumerMember {
  std::string id;
  MemberValue said;
  MemberAssignmentValue has;
  Partitions target;
  Instant alive_until;
  // Until then it has to have done what it was told: to give up partitions, or, if it speaks the classic protocol, to
  // join again or to fetch its assignment.
  Instant done_by = Instant::Infinite();
  bool is_logged = false;  // whether `said` is
};

class ConsumerMembers {
 public:
  struct Newcomer {
    const std::string& id;
    const std::optional<std::string>& instance_id;
    bool is_classic = false;
  };

  struct Refusal {
    int16_t error = 0;
    std::string message;
  };

  // The arguments are the group's, and outlive this.
  ConsumerMembers(const std::string& group_id, ConsumerTopics* topics, Alarm* alarm)
      : group_id_(group_id), topics_(*topics), alarm_(alarm) {}

  // A record of one member. Those of a member that is gone may be there without each other: Start forgets them.
  absl::Status Replay(RecordType type, const std::string& member_id, std::optional<absl::string_view> value);
  void Start(Event* event);

  // ---- Coming and going ----
  // Null: it is refused.
  ConsumerMember* Join(Event* event, const Newcomer& newcomer, Refusal* refusal);
  // Adds a member regardless of the limits.
  ConsumerMember* Add(const std::string& id, const std::optional<std::string>& instance_id);
  void Remove(Event* event, const std::string& id);
  // True: a member was removed.
  bool DropLate(Event* event);
  void KeepAlive(const Event& event, ConsumerMember* member);
  void SetTask(const Event& event, ConsumerMember* member);  // to be done in its rebalance timeout

  // ---- Subscriptions and partitions ----
  // A member describes itself. True: the group has to be assigned anew.
  bool Say(Event* event, ConsumerMember* member, MemberValue said);
  void SetTarget(Event* event, ConsumerMember* member, Partitions target);
  void SetAssignment(Event* event, ConsumerMember* member, MemberAssignmentValue next);
  // No member has the partition, or still has to give it up.
  [[nodiscard]] bool IsFree(const PartitionId& id) const { return !held_.contains({id.topic, id.partition}); }

  // ---- Looking up ----
  // Null: there is no such member.
  [[nodiscard]] const ConsumerMember* Find(const std::string& id) const;
  [[nodiscard]] ConsumerMember* Find(const std::string& id) {
    return const_cast<ConsumerMember*>(std::as_const(*this).Find(id));
  }
  [[nodiscard]] const std::string& group_id() const { return group_id_; }
  [[nodiscard]] const StaticMembers& instances() const { return instances_; }
  [[nodiscard]] size_t size() const { return members_.size(); }
  [[nodiscard]] bool empty() const { return members_.empty(); }
  [[nodiscard]] auto begin() { return members_.begin(); }
  [[nodiscard]] auto end() { return members_.end(); }
  [[nodiscard]] auto begin() const { return members_.begin(); }
  [[nodiscard]] auto end() const { return members_.end(); }

 private:
  ConsumerMember* Admit(const Event& event, const Newcomer& newcomer, Refusal* refusal);
  ConsumerMember* TakeOver(Event* event, ConsumerMember* old, const std::string& id);
  void LogEnd(Event* event, const std::string& id) const;
  // Takes from a target what its member no longer wants.
  void TrimTarget(Event* event, ConsumerMember* member);
  void Hold(const MemberAssignmentValue& assignment, int32_t by);

  const std::string& group_id_;
  ConsumerTopics& topics_;
  Alarm* const alarm_;
  std::map<std::string, ConsumerMember> members_;
  StaticMembers instances_;
  // How many members have a partition, or still have to give it up: one, if the log tells no nonsense.
  absl::flat_hash_map<std::pair<TopicId, int32_t>, int32_t> held_;
};

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_CONSUMER_MEMBERS_H_
