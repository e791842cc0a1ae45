// File: groups/consumer_group_step.h
//
// Reconciles a member's assignment with its target. The member first revokes the partitions outside the target, then
// receives those that other members have released. So no partition has two owners at a time (KIP-848).
//
//   kStable ──a new target──▶ kUnrevoked ──the member has revoked──▶ kUnreleased ──the others have revoked──▶ kStable
//
// States with nothing to do are skipped. A member reaches the target's epoch as soon as it has revoked all that it
// must, so that its commits for the revoked partitions are refused from then on.
//
// Pure functions; any thread.
#ifndef QUORATE_GROUPS_CONSUMER_GROUP_STEP_H_
#define QUORATE_GROUPS_CONSUMER_GROUP_STEP_H_

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "groups/consumer/assignor.h"
#include "groups/consumer/consumer_records.h"

namespace quorate::groups {

// A member's target assignment, and the group epoch in which it was computed.
struct Target {
  const Partitions& partitions;
  int32_t epoch = 0;
};

// The next state of a member. `owned` are the partitions that it reports; null if it sent none. `is_free` returns
// whether no member owns a partition, this one included.
MemberAssignmentValue NextStep(const MemberAssignmentValue& now, const Target& target, const Partitions* owned,
                               absl::FunctionRef<bool(const PartitionId&)> is_free);

// Whether all of `owned` is assigned to the member.
bool HasAll(const MemberAssignmentValue& member, const Partitions& owned);

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_CONSUMER_GROUP_STEP_H_
