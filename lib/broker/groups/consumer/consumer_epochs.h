// File: broker/groups/consumer/consumer_epochs.h
//
// The epochs of a consumer group (KIP-848), and the target assignments ("targets") that the assignor computes.
//
// Three epochs track the group's progress:
//
//   group epoch    rises when members join, leave or change their subscription, and when their topics change
//   target epoch   the group epoch for which the assignor (assignor.h) last computed the targets
//   member epoch   the epoch of the target that the member has reached
//
// By default the assignor runs at most once a second. The group's state is Assigning while the target epoch is lower
// than the group epoch. The state is Reconciling while some member hasn't reached its target. Otherwise the state is
// Stable.
//
// Calls must come from one thread at a time.
#ifndef QUORATE_BROKER_GROUPS_CONSUMER_CONSUMER_EPOCHS_H_
#define QUORATE_BROKER_GROUPS_CONSUMER_CONSUMER_EPOCHS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "broker/groups/consumer/assignor.h"
#include "broker/groups/consumer/consumer_members.h"
#include "broker/groups/consumer/consumer_records.h"
#include "broker/groups/consumer/consumer_topics.h"

namespace quorate::groups {

// NextStep reconciles a member's assignment with its target. The member first revokes the partitions outside its
// target. It then receives its new partitions as other members release them. This order ensures that no partition has
// two owners at a time (KIP-848).
//
//   kStable ──a new target──▶ kUnrevoked ──the member has revoked──▶ kUnreleased ──the others have revoked──▶ kStable
//
// A member skips the states in which it has nothing to do. Once the member has revoked every partition outside its
// target, its member epoch becomes the target epoch. From then on, the coordinator refuses a late offset commit for a
// revoked partition, because that commit carries the old member epoch.

// A member's target assignment, and the group epoch in which it was computed.
struct Target {
  const Partitions& partitions;
  int32_t epoch = 0;
};

// Returns a member's next state. `owned` is the list of owned partitions from the member's heartbeat, or null if the
// heartbeat omits the list. `is_free` returns true for a partition that no member owns.
MemberAssignmentValue NextStep(const MemberAssignmentValue& now, const Target& target, const Partitions* owned,
                               absl::FunctionRef<bool(const PartitionId&)> is_free);

// Whether all of `owned` is assigned to the member.
bool HasAll(const MemberAssignmentValue& member, const Partitions& owned);

class ConsumerEpochs {
 public:
  // The arguments belong to the group, and must outlive this object.
  ConsumerEpochs(ConsumerMembers* members, ConsumerTopics* topics, Alarm* alarm)
      : members_(*members), topics_(*topics), alarm_(alarm) {}

  // Call it for every record of the group in __consumer_offsets, even for the types that hold no epoch.
  absl::Status Replay(RecordType type, std::optional<absl::string_view> value);
  // Begins the first epoch after a conversion from a classic group. The members must already have their targets.
  void BeginAssigned(Event* event, int32_t epoch);
  void BeginEpoch(Event* event, const char* reason);
  // Begins a new group epoch if the members or the subscribed topics have changed. Then runs the assignor, if a run is
  // due.
  void Refresh(Event* event, bool members_changed);
  // Updates the member's subscription and settings from `info`, and moves the member one step towards its target.
  // `owned` is the list of owned partitions from the member's heartbeat, or null if the heartbeat omits the list.
  void Advance(Event* event, ConsumerMember* member, MemberValue info, bool members_changed, const Partitions* owned);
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
  void LogTargetEpoch(Event* event);  // sets the target epoch to the group epoch, and appends its record

  ConsumerMembers& members_;
  ConsumerTopics& topics_;
  Alarm* const alarm_;
  GroupEpochValue epoch_{.epoch = 1};
  TargetEpochValue target_epoch_{.epoch = 1};
  bool logged_ = false;
  Instant next_target_;              // the earliest time for the assignor's next run
  bool retries_assignment_ = false;  // the new targets didn't fit into the last record batch; OnTime retries
};

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_CONSUMER_CONSUMER_EPOCHS_H_
