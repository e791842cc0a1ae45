#include "raft/slow_leader.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace quorate::raft {
namespace {

constexpr absl::Duration kComparePeriod = absl::Milliseconds(100);
constexpr absl::Duration kFirstPatience = absl::Seconds(3);
constexpr int kPatiencesOfRest = 5;
constexpr int kSlowAttemptsMax = 4;  // each multiplies the patience by four
constexpr absl::Duration kSlowAttemptsExpiry = absl::Hours(1);

absl::Duration PatienceAfter(int attempts) { return kFirstPatience * (int64_t{1} << (2 * attempts)); }

}  // namespace

std::optional<SlowPart> SlowLeader::Compare(const Leader& role) {
  if (state_.now - compared_at_ < kComparePeriod) return std::nullopt;
  const absl::Duration passed = state_.now - std::exchange(compared_at_, state_.now);
  if (epoch_ != state_.epoch) BeginEpoch();

  const std::optional<SlowPart> slow = FindSlowPart(role);
  if (slow.has_value() && balance_ == absl::ZeroDuration()) faster_voters_ = state_.OtherVoters();
  // A voter's key changes when its directory is recorded.
  for (ReplicaKey& key : faster_voters_) {
    if (const Voter* const voter = state_.voters_in_force().Find(key)) key = voter->key;
  }
  std::erase_if(faster_voters_, [&](const ReplicaKey& voter) { return !IsReady(role, voter, slow); });
  if (faster_voters_.empty() || !slow.has_value()) {
    balance_ = faster_voters_.empty() ? absl::ZeroDuration() : std::max(balance_ - passed, absl::ZeroDuration());
    return std::nullopt;
  }
  if (balance_ == absl::ZeroDuration() && state_.now - attempted_at_ > kSlowAttemptsExpiry)
    attempts_ = futile_attempts_ = 0;
  balance_ += std::min(passed, 2 * kComparePeriod);
  // After timeouts.apply_stall, the leader only waits to hear whether the same record blocks the others.
  if (balance_ < (candidacy_.apply_stalled() ? kSlowLag : PatienceAfter(futile_attempts_))) return std::nullopt;
  balance_ = absl::ZeroDuration();
  attempts_ = std::min(attempts_ + 1, kSlowAttemptsMax);
  futile_attempts_ = std::min(futile_attempts_ + 1, kSlowAttemptsMax);
  attempted_at_ = state_.now;
  attempted_in_ = state_.epoch;
  if (state_.config.links_are_monitored) candidacy_.RestUntil(state_.now + kPatiencesOfRest * PatienceAfter(attempts_));
  return slow;
}

// If all leaders are slow, the most patient one never finds that its hand-over has helped, so the hand-overs die down.
void SlowLeader::BeginEpoch() {
  const int32_t successors = state_.epoch.value() - epoch_.value() - 1;
  if (epoch_ == attempted_in_ && futile_attempts_ > 0 && successors > 0 &&
      state_.now - attempted_at_ > 2 * successors * PatienceAfter(futile_attempts_ - 1)) {
    futile_attempts_ = 0;
  }
  epoch_ = state_.epoch;
  balance_ = absl::ZeroDuration();
}

Instant SlowLeader::Deadline() const {
  Instant slow_at = Instant::Infinite();
  if (state_.config.timeouts.apply_stall > absl::ZeroDuration()) slow_at = candidacy_.backlog().Reaches(kSlowLag);
  if (const DiskWait::Append* const oldest = state_.disk_wait.oldest_append())
    slow_at = std::min(slow_at, oldest->since + slow_write_);
  if (candidacy_.apply_stalled()) slow_at = state_.now;
  if (slow_at.is_infinite()) return slow_at;
  // No comparison is made during a transfer or a voter change, so the last one may be long ago.
  const Instant next = compared_at_ + kComparePeriod;
  return std::max(slow_at, next > state_.now ? next : state_.now + kComparePeriod);
}

std::optional<SlowPart> SlowLeader::FindSlowPart(const Leader& role) const {
  if (role.disks_elsewhere.AreAheadOf(state_.disk_wait, state_.now, slow_write_)) return SlowPart::kDisk;
  const bool is_watched = state_.config.timeouts.apply_stall > absl::ZeroDuration();
  const bool is_saturated = state_.config.is_saturated && state_.config.is_saturated();
  if (candidacy_.apply_stalled() || (is_watched && (Lags() || is_saturated))) return SlowPart::kStateMachine;
  return std::nullopt;
}

bool SlowLeader::IsReady(const Leader& role, const ReplicaKey& voter, std::optional<SlowPart> slow) const {
  const Progress* const replica = role.replicas.Find(voter);
  if (replica == nullptr || replica->priority == kPriorityNever) return false;
  if (replica->busy && !candidacy_.apply_stalled()) return false;
  if (slow == SlowPart::kStateMachine && !candidacy_.apply_stalled()) {
    // Without a lag at the leader, an equally slow voter isn't busy either.
    const auto& has_spare_time = state_.config.has_spare_time;
    if (!(has_spare_time ? has_spare_time(voter) : std::nullopt).value_or(Lags())) return false;
  }
  if (slow == SlowPart::kDisk && replica->durable_end() <= state_.log.durable_end()) return false;
  // A voter that lacks the records has nothing to apply, and so isn't busy however slow it is.
  return replica->last_caught_up.has_value() && state_.now - *replica->last_caught_up < 2 * state_.timing.Fetch();
}

bool SlowLeader::Lags() const {
  const absl::Duration shared = state_.config.shared_lag ? state_.config.shared_lag() : absl::ZeroDuration();
  return candidacy_.backlog().Lag(state_.now) >= kSlowLag + shared;
}

}  // namespace quorate::raft
