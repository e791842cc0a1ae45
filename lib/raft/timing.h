// How long the core waits for what: every duration of the protocol in one place, derived from QuorumTimeouts.
//
// KRaft's rules (KIP-595, 996): random election timeouts in [T, 2T), a fixed fetch timeout, exponential random backoff
// after a lost election. quorate's additions are constants here with their reason.
#ifndef QUORATE_RAFT_TIMING_H_
#define QUORATE_RAFT_TIMING_H_

#include <algorithm>
#include <cstdint>

#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/quorum_types.h"
#include "quorate/voter_change.h"

namespace quorate::raft {

class Timing {
 public:
  Timing(const QuorumTimeouts& timeouts, Random* random) : configured_(timeouts), t_(timeouts), random_(random) {}

  // M-61: lets the default timeouts grow in proportion to the round trip to the farthest peer. A new leader, for one,
  // needs two round trips to learn that its voters hear it, and resigns after Fetch() without that.
  void SetRoundTrips(absl::Duration farthest, absl::Duration to_leader) {
    const QuorumTimeouts defaults;
    farthest_ = std::min(farthest, absl::Milliseconds(kFarMillis));
    const int64_t millis = std::clamp(absl::ToInt64Milliseconds(farthest), kNearMillis, kFarMillis);
    for (const auto field :
         {&QuorumTimeouts::election, &QuorumTimeouts::fetch, &QuorumTimeouts::election_backoff_max}) {
      if (configured_.*field == defaults.*field) t_.*field = defaults.*field * millis / kNearMillis;
    }
    // TCP pauses for a round trip whenever its window is full, and a voter doubts its leader after half of the timeout.
    if (configured_.silence_min == defaults.silence_min) {
      t_.silence_min = std::max(defaults.silence_min, 2 * (keep_alive_ + to_leader));
    }
  }

  // Uniform in [T, 2T): two voters that lost the same leader seldom wake together.
  [[nodiscard]] absl::Duration Election() const { return t_.election + Below(t_.election); }
  [[nodiscard]] absl::Duration ElectionMax() const { return 2 * t_.election; }
  // After the n-th failure in a row (1 and up): random in [0, 10 ms x 2^n), capped, and never nothing. It starts low
  // because a round takes a few milliseconds in one room, not a network's worst case; where the last round took longer,
  // that counts: two whose waits differ by less than a round trip collide again.
  [[nodiscard]] absl::Duration Backoff(int failures, absl::Duration round_trip) const {
    const absl::Duration range = std::max(kBackoffBase, round_trip) * (int64_t{1} << std::min(failures, 20));
    return std::min(absl::Milliseconds(1) + Below(range), std::max(t_.election_backoff_max, absl::Milliseconds(1)));
  }
  // How much longer an election takes when a vote took so long to be stored: as long again for the others' votes, which
  // lie on disks that are as slow.
  [[nodiscard]] absl::Duration AfterStore(absl::Duration stored_for) const {
    return 2 * stored_for + Spread(stored_for);
  }
  // A candidate is silent while its vote is being stored, and the others stand meanwhile if their waits differ by less.
  // So where that is much beside the election timeout, chance has a range of several such times.
  [[nodiscard]] absl::Duration Spread(absl::Duration stored_for) const {
    if (stored_for < t_.election / 8) return absl::ZeroDuration();
    return Below(8 * std::min(stored_for, 10 * t_.election));
  }
  // A Prospective voter that saw a better one stand lets it go first for so long: a few stores, and a round trip as
  // this round took it. Without that, across regions, the wait would be over before the better one's request can be
  // here.
  [[nodiscard]] absl::Duration Stagger(absl::Duration round_trip) const {
    return round_trip + kStaggerBase + Below(kStaggerBase);
  }
  // A voter that isn't the first to campaign (CoreState::IsFirstToCampaign) waits so long for that one.
  [[nodiscard]] absl::Duration Deference() const { return Election() / 4; }
  // A round may have taken long because a message was lost; to wait for that once more helps nobody.
  [[nodiscard]] absl::Duration RoundTripMax() const { return t_.election / 2; }
  // KIP-595: how long the successor at `position` of `count` waits; the first not at all, the rest ever longer.
  [[nodiscard]] absl::Duration SuccessorWait(size_t position, size_t count) const {
    if (position == 0) return absl::ZeroDuration();
    const absl::Duration max = t_.election_backoff_max;
    if (position >= count || count > 30) return max;
    return std::min(max, max / (int64_t{1} << (count - 1)) * (int64_t{1} << (position - 1)));
  }
  // The later successors wait at least so long. A distant first one's request comes a round trip after the goodbye.
  [[nodiscard]] absl::Duration HeadStart() const { return 2 * farthest_; }
  // Without a word from the leader for so long, a follower takes it for gone.
  [[nodiscard]] absl::Duration Fetch() const { return t_.fetch; }
  // ... or sooner: the bounds of the silence that it waits for are these and Fetch() (raft/leader_watch.h).
  [[nodiscard]] absl::Duration SilenceMin() const {
    return std::clamp(t_.silence_min, absl::Milliseconds(1), t_.fetch);
  }
  // A follower with nothing else to say asks for a sign of life: five times within the shortest silence that counts.
  [[nodiscard]] absl::Duration KeepAlive() const { return keep_alive_; }
  // Without fetches of a majority for so long, a leader resigns (M-09).
  [[nodiscard]] absl::Duration CheckQuorum() const { return t_.fetch; }
  // For so long a voter that answers BeginEpoch counts without a fetch: its own connection may still be on its way.
  [[nodiscard]] absl::Duration FetchGrace() const { return 2 * t_.fetch; }
  // The same after a fetch. It is shorter, because the quorum commits nothing meanwhile and has worked a moment ago.
  [[nodiscard]] absl::Duration ReconnectGrace() const { return t_.fetch / 2; }
  // So a leader that nobody can fetch from lasts this long, with its election.
  [[nodiscard]] absl::Duration FutileTerm() const { return t_.election + FetchGrace() + CheckQuorum(); }
  // A leader reminds voters that don't fetch that it leads.
  [[nodiscard]] absl::Duration BeginEpochPeriod() const { return begin_epoch_period_; }
  // Messages get lost: what has no answer is sent again, and a silent follower asks for a sign of life. Several
  // tries fit into each timeout that they prevent.
  [[nodiscard]] absl::Duration Resend() const { return resend_; }
  // A leader whose disk accepted nothing for so long resigns (F-D12).
  [[nodiscard]] absl::Duration DiskStall() const { return t_.disk_stall; }
  // A leader with a full disk waits so long before it hands over. And a transfer that failed held up the log for a
  // moment, which it mustn't at once again.
  [[nodiscard]] absl::Duration Relief() const { return 2 * t_.fetch; }
  // A voter whose priority is below the highest lets those with a higher one go first: longer than the longest Stagger,
  // and by more the lower it is. No luck in it: it is the same each time, so that the higher one always wins.
  [[nodiscard]] absl::Duration PriorityStagger(int priority, absl::Duration round_trip) const {
    if (priority >= kPriorityMax) return absl::ZeroDuration();
    return round_trip + 2 * kStaggerBase + kStaggerBase * (kPriorityMax - priority);
  }
  // Changes of the voter set. How long an endpoint is asked who it is; how short the last round of catching up must be
  // (thesis section 4.2.1); without a fetch for how long a newcomer isn't there; what is advised to who was refused.
  [[nodiscard]] absl::Duration Probe() const {
    // M-61: nobody has measured the way to a new endpoint. With TLS and a login, its answer takes eight round trips.
    const bool may_grow = t_.grow_with_round_trip && t_.request == QuorumTimeouts().request;
    return (may_grow ? 5 : 2) * t_.request;
  }
  [[nodiscard]] absl::Duration CatchUpRound() const { return t_.election; }
  [[nodiscard]] absl::Duration NewcomerSilence() const { return 5 * t_.fetch; }
  [[nodiscard]] absl::Duration RetryChange() const { return t_.fetch; }
  // A replica's own wishes: how often it repeats them (KRaft: the fetch timeout), how long the leader tries.
  [[nodiscard]] absl::Duration WishPeriod() const { return 2 * t_.fetch; }
  [[nodiscard]] absl::Duration PeerChange() const { return absl::Seconds(30); }
  // Between two peers asked for the leader: quickly for the first round of all of them, then ever slower.
  [[nodiscard]] absl::Duration Discovery(uint64_t rounds) const {
    return std::min(t_.retry_backoff * (int64_t{1} << std::min<uint64_t>(rounds, 10)), t_.fetch / 2);
  }
  // An empty majority waits so long for silent members before it founds a quorum: one that runs answers in this time.
  [[nodiscard]] absl::Duration FoundingWait() const { return t_.election + t_.fetch; }
  // How often a voter asks its peers for their history, and a replica stores its committed position.
  [[nodiscard]] absl::Duration HistoryCheck() const { return 3 * configured_.fetch; }
  // A conflict of histories counts as over when the peer has been silent for so long.
  [[nodiscard]] absl::Duration ConflictExpiry() const { return 3 * HistoryCheck(); }
  // Between two events of a node that wasn't paused pass less than this (F-P06).
  [[nodiscard]] absl::Duration Pause() const { return pause_; }
  // A leader that leaves waits no longer than this for its successors to know.
  [[nodiscard]] absl::Duration HandOver() const { return t_.election; }
  [[nodiscard]] absl::Duration RetryBackoff() const { return t_.retry_backoff; }
  // A snapshot that turned out bad, or could not be written, is loaded again after ever longer waits: it may be large.
  [[nodiscard]] absl::Duration SnapshotRetry(int failures) const {
    return std::max(t_.retry_backoff, absl::Milliseconds(1)) * (int64_t{1} << std::min(failures, 10));
  }

 private:
  static constexpr absl::Duration kBackoffBase = absl::Milliseconds(10);
  static constexpr absl::Duration kStaggerBase = absl::Milliseconds(10);
  // The defaults suit round trips up to the first, and grow no further beyond the second.
  static constexpr int64_t kNearMillis = 100;
  static constexpr int64_t kFarMillis = 1000;

  [[nodiscard]] absl::Duration Below(absl::Duration range) const {
    const int64_t nanos = absl::ToInt64Nanoseconds(range);
    return nanos <= 0 ? absl::ZeroDuration() : absl::Nanoseconds(random_->Below(static_cast<uint64_t>(nanos)));
  }

  const QuorumTimeouts configured_;
  QuorumTimeouts t_;  // as they have grown
  absl::Duration farthest_;
  Random* const random_;
  // Nearly every event asks for these, and to divide a duration takes arithmetic of 128 bits.
  const absl::Duration resend_ = t_.fetch / 6;
  const absl::Duration keep_alive_ = std::min(SilenceMin() / 5, resend_);
  const absl::Duration begin_epoch_period_ = t_.fetch / 2;
  const absl::Duration pause_ = t_.election / 2;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_TIMING_H_
