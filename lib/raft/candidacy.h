// File: raft/candidacy.h
//
// Decides whether this replica may become a candidate, and how soon.
//
// Two kinds of replicas avoid leading: voters with priority 0, and a replica whose state machine is currently stuck
// (F-H02). A stuck replica replicates normally, but is useless as a leader, because callers get no result for the
// records that it commits. docs/internals/elections.md has the details.
//
// A stuck replica behaves as a voter with priority 0: it votes and stores, campaigns only as the last resort, isn't
// named as a successor, and isn't a transfer target. Its fetches carry priority 0, which tells the leader that the
// replica is stuck. A stuck leader transfers its leadership (transfer.cc) to a voter that isn't stuck. That voter must
// have all committed records, or get them soon. The leader doesn't simply resign, because a successor that lacks
// records can't win the election. If no voter qualifies, the stuck leader keeps leading, since it can still commit. So
// the quorum keeps a leader even if one record blocks every state machine.
//
// A stuck leader doesn't hand over at once. A record that blocks one state machine blocks all of them; the leader just
// reaches it first. Handing over to a replica that is about to get stuck could leave no willing leader. So the leader
// first gives the others time to report their state.
//
// To keep leadership from flapping, a stuck replica may lead again only after its state machine has made progress.
#ifndef QUORATE_RAFT_CANDIDACY_H_
#define QUORATE_RAFT_CANDIDACY_H_

#include <cstddef>
#include <cstdint>

#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/types.h"
#include "raft/core_state.h"

namespace quorate::raft {

// Makes a voter yield to the others for a while if it is elected again and again while nothing is committed.
//
// If no follower can fetch from a leader, the leader resigns and names a successor (M-09). But if two voters have this
// fault, they can keep deposing each other before either resigns. Each election gives the winner the most up-to-date
// log, because a new leader writes a record. The two may also have the highest priorities, so the other voters may
// never win. Voters yield only in a quorum of five or more, because a smaller quorum has no majority without those two
// voters.
class FutileTerms {
 public:
  // `term` is a duration, not a Raft term. It covers one election, plus the time that a leader lasts without fetches.
  void Elected(Instant now, Offset high_watermark, size_t voters, absl::Duration term) {
    const size_t minority = (voters - 1) / 2;
    const bool again = high_watermark == elected_at_;
    elected_at_ = high_watermark;
    // Up to `minority` voters may have this fault. Yield for one `term` for each of them, plus one `term` in which the
    // healthy voters elect a leader.
    yields_until_ = again && minority > 1 ? now + term * (minority + 1) : Instant();
  }
  [[nodiscard]] bool MustYield(Instant now, Offset high_watermark) const {
    return high_watermark == elected_at_ && now < yields_until_;
  }

 private:
  Offset elected_at_ = kNoOffset;  // the high watermark when this replica was last elected
  Instant yields_until_;
};

// The history of this replica's elections, across roles and epochs.
struct PastRounds {
  absl::Duration round_trip;  // how long the last pre-vote round took to win
  absl::Duration stored_for;  // how long storing the last epoch or vote took
  FutileTerms futile;
  int failed = 0;  // consecutive failed rounds
};

// Arguments for CampaignAtLatest.
inline constexpr int kInAMoment = 0;
inline constexpr int kOthersFirst = 4;  // gives willing voters several rounds first

class Candidacy {
 public:
  explicit Candidacy(CoreState& state) : state_(state) {}

  uint8_t Priority() const;  // the effective priority
  bool MayLead() const;      // whether this replica may become a candidate
  // Whether this replica is a voter that avoids leading. Such a voter still campaigns as a last resort, because it may
  // hold the only copy of the last committed record.
  bool IsLastResort() const;
  // Does nothing unless IsLastResort(). Schedules a pre-vote after `timeouts` election timeouts, or keeps an earlier
  // deadline. Hearing from a leader cancels the pre-vote.
  void CampaignAtLatest(int timeouts);
  void CancelLastResort() { last_resort_at_ = Instant::Infinite(); }
  Instant last_resort_at() const { return last_resort_at_; }

  bool apply_stalled() const { return apply_stalled_; }
  void set_apply_stalled(bool stalled) { apply_stalled_ = stalled; }
  PastRounds& past_rounds() { return past_rounds_; }

 private:
  bool CountsInQuorum() const;  // true for a voter, and for a former voter until its removal is committed

  CoreState& state_;

  bool apply_stalled_ = false;
  PastRounds past_rounds_;
  // The time at which this replica will campaign as a last resort. It applies only in the Unattached and Follower
  // roles. The timer keeps running if a stale hint makes this node follow a dead leader.
  Instant last_resort_at_ = Instant::Infinite();
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_CANDIDACY_H_
