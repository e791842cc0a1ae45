#include "raft/slow_leader.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace quorate::raft {
namespace {

constexpr int kSlowFetchTimeouts = 5;  // the first patience
constexpr int kSlowAttemptsMax = 4;    // each multiplies the patience by four
constexpr absl::Duration kSlowAttemptsExpiry = absl::Hours(1);

}  // namespace

std::optional<SlowPart> SlowLeader::Compare(const Leader& role) {
  if (state_.now < compare_at_) return std::nullopt;
  const absl::Duration period = state_.timing.Resend();
  compare_at_ = state_.now + period;
  if (std::exchange(epoch_, state_.epoch) != state_.epoch) balance_ = in_call_ = absl::ZeroDuration();
  const Offset applied = candidacy_.backlog().applied();
  const bool has_applied = std::exchange(applied_, applied) != applied;

  const std::optional<SlowPart> slow = FindSlowPart(role);
  if (slow.has_value() && balance_ + in_call_ == absl::ZeroDuration()) faster_voters_ = state_.OtherVoters();
  std::erase_if(faster_voters_, [&](const ReplicaKey& voter) { return !IsReady(role, voter, slow); });
  if (faster_voters_.empty() || !slow.has_value()) {
    balance_ = faster_voters_.empty() ? absl::ZeroDuration() : std::max(balance_ - period, absl::ZeroDuration());
    in_call_ = absl::ZeroDuration();
    return std::nullopt;
  }
  // One long call is a matter for timeouts.apply_stall, so it can't use up the patience.
  in_call_ = std::min(in_call_ + period, Patience() / 3);
  if (slow == SlowPart::kStateMachine && !has_applied) return std::nullopt;
  if (balance_ == absl::ZeroDuration() && state_.now - attempted_at_ > kSlowAttemptsExpiry) attempts_ = 0;
  balance_ += std::exchange(in_call_, absl::ZeroDuration());
  if (balance_ < Patience()) return std::nullopt;
  balance_ = absl::ZeroDuration();
  attempts_ = std::min(attempts_ + 1, kSlowAttemptsMax);
  attempted_at_ = state_.now;
  return slow;
}

std::optional<SlowPart> SlowLeader::FindSlowPart(const Leader& role) const {
  if (role.disks_elsewhere.AreAheadOf(state_.disk_wait, state_.now, state_.timing.DiskStall() / 6))
    return SlowPart::kDisk;
  const bool is_watched = state_.config.timeouts.apply_stall > absl::ZeroDuration();
  if (is_watched && candidacy_.IsFarBehind()) return SlowPart::kStateMachine;
  return std::nullopt;
}

bool SlowLeader::IsReady(const Leader& role, const ReplicaKey& voter, std::optional<SlowPart> slow) const {
  const Progress* const replica = role.replicas.Find(voter);
  if (replica == nullptr || replica->busy || replica->priority == kPriorityNever) return false;
  if (slow == SlowPart::kDisk && replica->durable_end() <= state_.log.durable_end()) return false;
  // A voter that lacks the records has nothing to apply, and so isn't busy however slow it is.
  return replica->last_caught_up.has_value() && state_.now - *replica->last_caught_up < 2 * state_.timing.Fetch();
}

absl::Duration SlowLeader::Patience() const {
  return kSlowFetchTimeouts * state_.timing.Fetch() * (int64_t{1} << (2 * attempts_));
}

}  // namespace quorate::raft
