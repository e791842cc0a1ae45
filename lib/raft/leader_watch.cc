#include "raft/leader_watch.h"

#include <algorithm>

#include "base/invariant.h"

namespace quorate::raft {

namespace {

// Moves `value` towards `sample`: by a quarter upwards, by a 128th downwards. With a beat of 30 ms half of what a bad
// moment added is forgotten after three seconds.
absl::Duration Approach(absl::Duration value, absl::Duration sample) {
  return value + (sample - value) / (sample > value ? 4 : 128);
}

}  // namespace

SilenceDetector::SilenceDetector(absl::Duration shortest, absl::Duration longest, absl::Duration beat)
    : shortest_(std::min(shortest, longest)), longest_(longest), beat_(beat), timeout_(longest) {}

void SilenceDetector::SetBounds(absl::Duration shortest, absl::Duration longest) {
  shortest_ = std::min(shortest, longest);
  longest_ = longest;
  UpdateTimeout();
}

void SilenceDetector::Reset() {
  last_.reset();
  longest_gap_ = absl::ZeroDuration();
  samples_of_leader_ = 0;
  timeout_ = longest_;
}

void SilenceDetector::Heard(Instant now) {
  if (!last_.has_value()) {
    last_ = window_begun_ = now;
    longest_gap_ = absl::ZeroDuration();
    return;
  }
  longest_gap_ = std::max(longest_gap_, now - *last_);
  last_ = now;
  if (now - window_begun_ < beat_) return;
  TakeSample(now);
  window_begun_ = now;
  longest_gap_ = absl::ZeroDuration();
}

void SilenceDetector::Period::Add(absl::Duration late) {
  for (absl::Duration& kept : worst) {
    if (late > kept) std::swap(late, kept);
  }
}

SilenceDetector::Period& SilenceDetector::PeriodAt(Instant now) {
  if (!period_begun_.has_value() || now - *period_begun_ >= kMemory) {
    period_before_ = std::exchange(period_, {});
    period_begun_ = now;
  }
  return period_;
}

void SilenceDetector::GaveUpTooSoon(Instant now, absl::Duration silence) {
  // With no patience that is allowed would we have waited for longer than this.
  if (silence >= longest_) return;
  Period& period = PeriodAt(now);
  period.false_alarm = std::max(period.false_alarm, silence - beat_);
}

void SilenceDetector::TakeSample(Instant now) {
  const absl::Duration late = std::clamp(longest_gap_ - beat_, absl::ZeroDuration(), timeout_);
  const absl::Duration error = late > mean_ ? late - mean_ : mean_ - late;
  deviation_ = Approach(deviation_, error);
  mean_ = Approach(mean_, late);
  PeriodAt(now).Add(longest_gap_ < longest_ ? longest_gap_ - beat_ : late);
  samples_ = std::min(samples_ + 1, kSamplesMin);
  samples_of_leader_ = std::min(samples_of_leader_ + 1, kSamplesOfLeaderMin);
  UpdateTimeout();
}

void SilenceDetector::UpdateTimeout() {
  timeout_ = longest_;
  if (samples_ < kSamplesMin || samples_of_leader_ < kSamplesOfLeaderMin) return;
  Period both = period_;
  for (const absl::Duration late : period_before_.worst) both.Add(late);
  const absl::Duration false_alarm = std::max(period_.false_alarm, period_before_.false_alarm);
  const absl::Duration delay = std::max({mean_ + 4 * deviation_, both.worst.back() * 5 / 4, 2 * false_alarm});
  timeout_ = std::clamp(2 * beat_ + delay, shortest_, longest_);
}

void LeaderWatch::EnterEpoch(Instant now, const LeaderInfo& leader) {
  NoteGivenUp(now);
  deposed_ = false;
  Found(leader);
}

void LeaderWatch::Found(const LeaderInfo& leader) {
  info_ = leader;
  gone_ = false;
  heard_.reset();
  read_round_ = 0;
  works_until_ = Instant();
  arriving_.Ended();
  silence_.Reset();
}

void LeaderWatch::Spoke(Instant now, NodeId peer, const IncarnationId& life) {
  if (peer == silent_) silent_ = kNoNode;
  if (peer == info_.id) life_ = life;
  if (!given_up_.has_value() || given_up_->id != peer) return;
  // A new incarnation means that the leader had died, not paused.
  if (life == given_up_->life) silence_.GaveUpTooSoon(now, now - given_up_->heard);
  given_up_.reset();
}

void LeaderWatch::Heard(Instant now, bool connected) {
  if (IsAtLongWork()) silence_.Interrupted();  // an announced delay says nothing about later ones
  heard_ = now;
  gone_ = !connected;
  silence_.Heard(now);
}

bool LeaderWatch::CountsPart(Instant now, NodeId peer, const IncarnationId& life, size_t bytes) {
  // Bytes name no epoch, so they don't outweigh a goodbye or a broken connection.
  if (peer != info_.id || gone_ || deposed_ || !arriving_.Grew(now, bytes)) return false;
  Spoke(now, peer, life);
  return true;
}

void LeaderWatch::IsSilent() {
  QUORATE_INVARIANT(info_.id != kNoNode && info_.id != self_, "leader=", info_.id.value(), " self=", self_.value());
  silent_ = info_.id;
}

bool LeaderWatch::IsInDoubt(Instant now) const {
  return gone_ || !heard_.has_value() || now - *heard_ >= present_patience() / 2;
}

void LeaderWatch::NoteGivenUp(Instant now) {
  // A resignation or a broken connection doesn't count as silence.
  const bool silent = heard_.has_value() && now - *heard_ >= silence_.Timeout() / 2;
  const bool followed = info_.id != kNoNode && info_.id != self_;
  if (followed && silent && !gone_ && !deposed_) given_up_ = GivenUp{info_.id, life_, *heard_};
}

bool LeaderWatch::NoteReadRound(uint64_t round) {
  if (round <= read_round_) return false;
  read_round_ = round;
  return true;
}

}  // namespace quorate::raft
