#include "groups/consumer_group_step.h"

#include <algorithm>
#include <utility>

#include "base/simulation.h"

namespace quorate::groups {
namespace {

bool StillOwns(const Partitions* owned, const std::vector<OwnedPartition>& revoked) {
  if (owned == nullptr) return true;
  return std::any_of(revoked.begin(), revoked.end(), [&](const OwnedPartition& partition) {
    return std::binary_search(owned->begin(), owned->end(), partition.id);
  });
}

struct Difference {
  std::vector<OwnedPartition> kept;
  std::vector<OwnedPartition> gone;  // not in the target
  Partitions missing;                // only in the target
};

Difference Compare(const std::vector<OwnedPartition>& assigned, const Partitions& target) {
  Difference out;
  auto wanted = target.begin();
  for (const OwnedPartition& partition : assigned) {
    while (wanted != target.end() && *wanted < partition.id) out.missing.push_back(*wanted++);
    const bool keep = wanted != target.end() && *wanted == partition.id;
    (keep ? out.kept : out.gone).push_back(partition);
    if (keep) ++wanted;
  }
  out.missing.insert(out.missing.end(), wanted, target.end());
  return out;
}

}  // namespace

MemberAssignmentValue NextStep(const MemberAssignmentValue& now, const Target& target, const Partitions* owned,
                               absl::FunctionRef<bool(const PartitionId&)> is_free) {
  int32_t epoch = now.epoch;
  if (now.state == MemberState::kUnrevoked) {
    if (StillOwns(owned, now.revoking)) return now;
    // The revoked partitions may soon belong to another member. A new epoch makes late commits for them recognizable.
    epoch = std::min(epoch + 1, target.epoch);
  }
  Difference difference = Compare(now.assigned, target.partitions);
  if (now.state == MemberState::kStable && now.epoch == target.epoch && difference.gone.empty() &&
      difference.missing.empty()) {
    return now;
  }
  MemberAssignmentValue next;
  next.previous_epoch = now.epoch;
  next.assigned = std::move(difference.kept);
  if (!difference.gone.empty() && StillOwns(owned, difference.gone)) {
    next.epoch = epoch;
    next.state = MemberState::kUnrevoked;
    next.revoking = std::move(difference.gone);
    return next;
  }
  next.epoch = target.epoch;
  const auto is_own = [&](const PartitionId& id) {  // this member revoked it, and no other has it yet
    const auto at = std::lower_bound(now.revoking.begin(), now.revoking.end(), OwnedPartition{id, INT32_MIN});
    return at != now.revoking.end() && at->id == id;
  };
  for (const PartitionId& id : difference.missing) {
    if (is_free(id) || is_own(id)) {
      next.assigned.push_back({.id = id, .epoch = target.epoch});
    } else {
      next.state = MemberState::kUnreleased;
    }
  }
  std::sort(next.assigned.begin(), next.assigned.end());
  // The member is still waiting for the same partitions.
  if (next.epoch == now.epoch && next.state == now.state && next.assigned == now.assigned) return now;
  return next;
}

bool HasAll(const MemberAssignmentValue& member, const Partitions& owned) {
  auto assigned = member.assigned.begin();
  for (const PartitionId& id : owned) {
    while (assigned != member.assigned.end() && assigned->id < id) ++assigned;
    if (assigned == member.assigned.end() || assigned->id != id) return false;
  }
  return true;
}

}  // namespace quorate::groups
