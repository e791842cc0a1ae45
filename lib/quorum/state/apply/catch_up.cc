#include "quorum/state/apply/catch_up.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate::quorum {

bool CatchUp::NeedsSnapshot() const {
  return context_.core->role() == ReplicaRole::kFollower && context_.core->backlog().needs_snapshot;
}

bool CatchUp::HasReachedGoal() {
  const raft::EngineCore& core = *context_.core;
  const Offset applied = feed_.applied_end();
  if (feed_.loading() || NeedsSnapshot()) return false;
  if (core.role() == ReplicaRole::kLeader) return applied > core.epoch_start();
  const Offset committed = core.backlog().committed;
  if (core.role() != ReplicaRole::kFollower || committed <= Offset(0)) return false;
  if (!goal_.has_value()) goal_set_at_ = context_.Now();
  goal_ = std::min(goal_.value_or(committed), committed);
  // A new leader's high watermark can be far too low, for example after all members have restarted. But everything that
  // earlier leaders committed precedes its first record.
  return applied >= std::max(*goal_, core.log_start().end) && core.EpochAt(applied - 1) == core.epoch();
}

// Callers with short timeouts come as soon as a member is ready, so it waits for as long as the rounds get shorter. The
// rest is then its leader's own backlog, which it can't see. One longer round proves nothing, because the leader's
// rests come unevenly.
bool CatchUp::HasClosedGap() {
  constexpr absl::Duration kCaughtUpRound = absl::Milliseconds(400);
  const raft::EngineCore& core = *context_.core;
  if (core.role() == ReplicaRole::kLeader || !goal_.has_value()) return true;
  const Offset committed = std::max(core.backlog().committed, core.high_watermark());
  if (feed_.reached() < std::min(*goal_, committed)) return false;
  const Instant now = context_.Now();
  const absl::Duration round = now - std::exchange(goal_set_at_, now);
  if (round < shortest_round_) {
    shortest_round_ = round;
    shortest_at_ = now;
  }
  const bool has_settled = round < kApplyLagMax && now - shortest_at_ >= kApplyLagMax;
  goal_ = committed;
  return feed_.reached() >= committed || round <= kCaughtUpRound || has_settled;
}

void CatchUp::MeasureLag() {
  const Offset applied = feed_.finished();
  if (applied < round_end_ && backlog_.Lacks(round_end_)) return;
  round_end_ = context_.core->high_watermark();
  backlog_.Note(applied < round_end_ ? context_.Now() : Instant(), applied, round_end_, round_end_);
}

std::string CatchUp::Describe() const {
  if (is_done_ && !NeedsSnapshot()) return "";
  const std::string node = absl::StrCat("node ", context_.options.self.id.value(), " is catching up: ");
  if (feed_.loading()) return node + "it loads a snapshot";
  if (NeedsSnapshot()) return node + "it fetches a copy of the state, because the leader's log begins after its own";
  return absl::StrCat(node, "it has applied the log up to offset ", feed_.applied_end().value(), " of ",
                      std::max(goal_.value_or(Offset(0)), context_.core->log_end().end).value());
}

}  // namespace quorate::quorum
