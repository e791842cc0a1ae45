#include "quorum/flow/slow_leader.h"

#include <algorithm>
#include <utility>

#include "raft/apply_backlog.h"
#include "raft/disk_wait.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kComparePeriod = absl::Milliseconds(100);
constexpr absl::Duration kFirstPatience = absl::Seconds(3);
constexpr int kPatiencesOfRest = 5;
constexpr int kSlowAttemptsMax = 4;  // each multiplies the patience by four
constexpr absl::Duration kSlowAttemptsExpiry = absl::Hours(1);

absl::Duration PatienceAfter(int attempts) { return kFirstPatience * (int64_t{1} << (2 * attempts)); }

bool LeaderLags(const raft::LeaderVitals& own) { return own.backlog->Lag(own.now) >= raft::kSlowLag; }

}  // namespace

std::optional<SlowPart> SlowLeader::Step(raft::EngineCore& core, const Load& load) {
  const std::optional<raft::LeaderVitals> own = core.vitals();
  if (!own.has_value() || own->has_transfer || (own->has_voter_change && !own->apply_stalled)) return std::nullopt;
  const std::optional<SlowPart> slow = Compare(core, *own, load);
  if (!slow.has_value()) return std::nullopt;
  return core.HandOver(faster_voters_, kPatiencesOfRest * PatienceAfter(attempts_)) ? slow : std::nullopt;
}

std::optional<SlowPart> SlowLeader::Compare(const raft::EngineCore& core, const raft::LeaderVitals& own,
                                            const Load& load) {
  if (own.now - compared_at_ < kComparePeriod) return std::nullopt;
  const absl::Duration passed = own.now - std::exchange(compared_at_, own.now);
  if (epoch_ != core.epoch()) BeginEpoch(core.epoch(), own.now);

  const std::optional<SlowPart> slow = FindSlowPart(own, load);
  if (slow.has_value() && balance_ == absl::ZeroDuration()) {
    faster_voters_.clear();
    for (const Voter& voter : core.voters()) {
      if (!voter.key.Matches(self_)) faster_voters_.push_back(voter.key);
    }
  }
  if (!faster_voters_.empty()) DropUnreadyVoters(core, own, load, slow);
  if (faster_voters_.empty() || !slow.has_value()) {
    balance_ = faster_voters_.empty() ? absl::ZeroDuration() : std::max(balance_ - passed, absl::ZeroDuration());
    return std::nullopt;
  }
  if (balance_ == absl::ZeroDuration() && own.now - attempted_at_ > kSlowAttemptsExpiry)
    attempts_ = futile_attempts_ = 0;
  balance_ += std::min(passed, 2 * kComparePeriod);
  // After timeouts.apply_stall, the leader only waits to hear whether the same record blocks the others.
  if (balance_ < (own.apply_stalled ? raft::kSlowLag : PatienceAfter(futile_attempts_))) return std::nullopt;
  balance_ = absl::ZeroDuration();
  attempts_ = std::min(attempts_ + 1, kSlowAttemptsMax);
  futile_attempts_ = std::min(futile_attempts_ + 1, kSlowAttemptsMax);
  attempted_at_ = own.now;
  attempted_in_ = epoch_;
  return slow;
}

// If all leaders are slow, the most patient one never finds that its hand-over has helped, so the hand-overs die down.
void SlowLeader::BeginEpoch(Epoch epoch, Instant now) {
  const int32_t successors = epoch.value() - epoch_.value() - 1;
  if (epoch_ == attempted_in_ && futile_attempts_ > 0 && successors > 0 &&
      now - attempted_at_ > 2 * successors * PatienceAfter(futile_attempts_ - 1)) {
    futile_attempts_ = 0;
  }
  epoch_ = epoch;
  balance_ = absl::ZeroDuration();
}

Instant SlowLeader::NextDeadline(const raft::EngineCore& core) const {
  const std::optional<raft::LeaderVitals> own = core.vitals();
  if (!own.has_value() || own->is_sole_voter) return Instant::Infinite();
  Instant slow_at = watches_apply_ ? own->backlog->Reaches(raft::kSlowLag) : Instant::Infinite();
  if (const raft::DiskWait::Append* const oldest = own->own_disk->oldest_append())
    slow_at = std::min(slow_at, oldest->since + slow_write_);
  if (own->apply_stalled) slow_at = own->now;
  if (slow_at.is_infinite()) return slow_at;
  // No comparison is made during a transfer or a voter change, so the last one may be long ago.
  Instant next = compared_at_ + kComparePeriod;
  if (next <= own->now) next = own->now + kComparePeriod;
  return std::max({slow_at, next, own->now + absl::Milliseconds(1)}) + own->time_lost;
}

std::optional<SlowPart> SlowLeader::FindSlowPart(const raft::LeaderVitals& own, const Load& load) const {
  if (own.other_disks->AreAheadOf(*own.own_disk, own.now, slow_write_)) return SlowPart::kDisk;
  if (own.apply_stalled || (watches_apply_ && (LeaderLags(own) || load.is_saturated()))) return SlowPart::kStateMachine;
  return std::nullopt;
}

void SlowLeader::DropUnreadyVoters(const raft::EngineCore& core, const raft::LeaderVitals& own, const Load& load,
                                   std::optional<SlowPart> slow) {
  // A voter's key changes when its directory is recorded.
  for (ReplicaKey& key : faster_voters_) {
    for (const Voter& voter : core.voters()) {
      if (voter.key.Matches(key)) key = voter.key;
    }
  }
  const std::vector<raft::ReplicaProgress> replicas = core.Progress();
  const auto is_ready = [&](const ReplicaKey& voter) {
    const auto replica = std::ranges::find(replicas, voter, &raft::ReplicaProgress::key);
    if (replica == replicas.end() || replica->priority == kPriorityNever) return false;
    if (replica->busy && !own.apply_stalled) return false;
    // Without a lag at the leader, an equally slow voter isn't busy either.
    if (slow == SlowPart::kStateMachine && !own.apply_stalled && !load.has_spare_time(voter).value_or(LeaderLags(own)))
      return false;
    if (slow == SlowPart::kDisk && replica->durable_end <= core.durable_end()) return false;
    // A voter that lacks the records has nothing to apply, and so isn't busy however slow it is.
    return replica->last_caught_up.has_value() &&
           (own.now + own.time_lost) - *replica->last_caught_up < 2 * own.fetch_timeout;
  };
  std::erase_if(faster_voters_, [&](const ReplicaKey& voter) { return !is_ready(voter); });
}

}  // namespace quorate::quorum
