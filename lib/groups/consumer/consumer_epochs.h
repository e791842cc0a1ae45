// File: groups/consumer/consumer_epochs.h
//
// The epochs of a consumer group, and the targets that the assignor computes for them.
//
// Three epochs track the group's progress:
//
//   group epoch    rises when members join, leave or change their subscription, and when their topics change
//   target epoch   the group epoch at the assignor's last run (assignor.h). It runs at most once a second
//   member epoch   the epoch of the target that the member has reached (consumer_group_step.h)
//
//   Assigning: the target is behind the group. Reconciling: a member is behind the target. Stable: neither is.
//
// One thread at a time.
#ifndef QUORATE_GROUPS_CONSUMER_CONSUMER_EPOCHS_H_
#define QUORATE_GROUPS_CONSUMER_CONSUMER_EPOCHS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "groups/consumer/consumer_members.h"
#include "groups/consumer/consumer_topics.h"

namespace quorate::groups {

class ConsumerEpochs {
 public:
  // The arguments are the group's, and outlive this.
  ConsumerEpochs(ConsumerMembers* members, ConsumerTopics* topics, Alarm* alarm)
      : members_(*members), topics_(*topics), alarm_(alarm) {}

  // Receives every record of the group, whatever its type.
  absl::Status Replay(RecordType type, std::optional<absl::string_view> value);
  // The group's first epoch, in which its members have their targets already.
  void BeginAssigned(Event* event, int32_t epoch);
  void BeginEpoch(Event* event);
  // Begins an epoch if `members_changed` or the topics did, and computes the targets when that is due.
  void Refresh(Event* event, bool members_changed);
  // Applies a member's new description, and moves it one step towards its target. `owned` are the partitions that it
  // reports; null if it sent none.
  void Advance(Event* event, ConsumerMember* member, MemberValue said, bool members_changed, const Partitions* owned);
  void OnTime(Event* event);
  void Delete(Event* event);

  [[nodiscard]] MemberAssignmentValue StepOf(const ConsumerMember& member, const Partitions* owned) const;
  [[nodiscard]] const Assignor& ChosenAssignor() const;
  [[nodiscard]] const char* State() const;
  [[nodiscard]] int32_t epoch() const { return epoch_.epoch; }
  [[nodiscard]] const TargetEpochValue& target() const { return target_epoch_; }
  [[nodiscard]] bool logged() const { return logged_; }

 private:
  void AssignIfDue(Event* event);
  [[nodiscard]] std::vector<Partitions> ComputeTargets(const MetadataImage& image) const;
  void LogTargetEpoch(Event* event);  // the target has reached the group's epoch

  ConsumerMembers& members_;
  ConsumerTopics& topics_;
  Alarm* const alarm_;
  GroupEpochValue epoch_{.epoch = 1};
  TargetEpochValue target_epoch_{.epoch = 1};
  bool logged_ = false;
  Instant next_target_;         // the earliest time for the assignor's next run
  bool assigns_alone_ = false;  // the new targets need a batch of their own
};

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_CONSUMER_CONSUMER_EPOCHS_H_
