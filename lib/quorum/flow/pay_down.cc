#include "quorum/flow/pay_down.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "raft/apply_backlog.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kReviewAfter = absl::Seconds(3);
constexpr absl::Duration kLeaveBehindAfter = absl::Seconds(10);
constexpr double kShareForSlowerReplica = 0.7;
// A leader with little work never rests, and one long record stops the others only for a moment.
constexpr absl::Duration kRestMin = absl::Milliseconds(50);
constexpr absl::Duration kRestMax = absl::Seconds(1);

}  // namespace

// A debt begins before the replica stops being caught up, and ends well before that, so the verdict doesn't flap.
void PayDown::Watch(Instant now, Offset applied, absl::Span<const Replica> busy) {
  std::map<ReplicaKey, Debt> before = std::exchange(debts_, {});
  share_ = 1;
  awaited_ = kNoNode;
  for (const Replica& replica : busy) {
    if (replica.lag <= (before.contains(replica.key) ? raft::kBusyLag : raft::kSlowLag)) continue;
    const Mark mark{now, applied, replica.applied};
    Debt& debt = debts_[replica.key] = before.try_emplace(replica.key, Debt{mark}).first->second;
    Review(mark, debt);
    if (debt.share < share_) awaited_ = replica.key.id;
    share_ = std::min(share_, debt.share);
  }
}

bool PayDown::Awaits(const ReplicaKey& replica) const {
  const auto debt = debts_.find(replica);
  return debt != debts_.end() && debt->second.share < 1;
}

void PayDown::Review(const Mark& now, Debt& debt) {
  const int64_t by_leader = now.leader - debt.mark.leader;
  const int64_t by_replica = now.replica - debt.mark.replica;
  const bool is_left_behind = debt.share == 1;
  if (!is_left_behind && by_replica > by_leader) debt.mark = now;
  if (now.at - debt.mark.at < (is_left_behind ? kReviewAfter : kLeaveBehindAfter)) return;
  const bool can_gain = by_replica > 0 && 4 * by_replica >= 3 * by_leader;
  const double next_share = is_left_behind ? kPayingShare : debt.share == kPayingShare ? kShareForSlowerReplica : 1;
  debt = {now, can_gain ? next_share : 1};
}

void Rest::Charge(Instant now, absl::Duration work, double share) {
  until_ = std::min(std::max(until_, now + -(work + kRestMin)) + work / share, now + kRestMax);
}

}  // namespace quorate::quorum
