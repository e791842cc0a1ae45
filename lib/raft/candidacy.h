// File: raft/candidacy.h
//
// Decides whether this replica may become a candidate, and how soon.
//
// Two kinds of replicas avoid leading: voters with priority 0, and a replica whose state machine is currently stuck
// (F-H02). A stuck replica replicates normally, but is useless as a leader, because callers get no result for the
// records that it commits. docs/internals/elections.md has the details.
//
// A stuck replica behaves like a voter with priority 0. It still votes and stores records, but campaigns only as a last
// resort. A leader never chooses it as a successor. The replica's fetches carry priority 0, so the leader knows that
// the replica is stuck.
//
// A stuck leader transfers its leadership (transfer.cc) to a voter that isn't stuck. That voter must have all committed
// records, or get them soon. The leader doesn't simply resign, because a successor that lacks records can't win the
// election. If no voter qualifies, the stuck leader keeps leading, since it can still commit. So the quorum keeps a
// leader even if one record blocks every state machine.
//
// A stuck leader doesn't hand over at once. The record that blocks its state machine probably blocks the followers too,
// but the leader reaches that record first. A successor could therefore get stuck right after the transfer. So the
// leader first gives the followers time to report that they are stuck.
//
// To keep leadership from flapping, a stuck replica regains its priority only when its state machine makes progress.
#ifndef QUORATE_RAFT_CANDIDACY_H_
#define QUORATE_RAFT_CANDIDACY_H_

#include <cstddef>
#include <cstdint>

#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/types.h"
#include "raft/core_state.h"

namespace quorate::raft {

// Detects a voter that is elected again and again without committing anything. Such a voter yields: for a while, it
// lets the other voters win the elections.
//
// If no follower can fetch from a leader, the leader resigns and names a successor (M-09). That rule isn't enough if
// two voters are faulty and can't serve fetches. The two can take turns as leader: while one of them leads, the other
// wins a new election before the leader has resigned. The healthy voters may then never win, for two reasons. First,
// every new leader writes a record, so a faulty voter always has the most up-to-date log. Second, the faulty voters may
// have the highest priorities.
//
// Voters yield only in a quorum of five or more. In a smaller quorum, two faulty voters leave no healthy majority.
class FutileTerms {
 public:
  // `term` is a duration, not a Raft term. It is the time for one election, plus the time until a leader that gets no
  // fetches resigns.
  void Elected(Instant now, Offset high_watermark, size_t voters, absl::Duration term) {
    const size_t minority = (voters - 1) / 2;
    const bool again = high_watermark == elected_at_;
    elected_at_ = high_watermark;
    // Yield long enough for the healthy voters to get their turn. Up to `minority` faulty voters may be elected first,
    // and each of them takes one `term`. The healthy voters then need one more `term` to elect a leader.
    yields_until_ = again && minority > 1 ? now + term * (minority + 1) : Instant();
  }
  [[nodiscard]] bool MustYield(Instant now, Offset high_watermark) const {
    return high_watermark == elected_at_ && now < yields_until_;
  }

 private:
  Offset elected_at_ = kNoOffset;  // the high watermark when this replica was last elected
  Instant yields_until_;
};

// Statistics on this replica's past rounds of pre-votes and votes. They are kept when the role or the epoch changes.
struct PastRounds {
  absl::Duration round_trip;  // how long it took to win the last pre-vote round
  absl::Duration stored_for;  // how long it took to store the last epoch or vote
  FutileTerms futile;
  int failed = 0;  // consecutive failed rounds
};

// Delays for CampaignAtLatest, in election timeouts.
inline constexpr int kInAMoment = 0;    // only a short random delay
inline constexpr int kOthersFirst = 4;  // long enough for the other voters to run several elections

class Candidacy {
 public:
  explicit Candidacy(CoreState& state) : state_(state) {}

  uint8_t Priority() const;  // the effective priority
  bool MayLead() const;      // whether this replica may become a candidate
  // Whether this replica is a voter that avoids leading. Such a voter still campaigns as a last resort, because it may
  // hold the only copy of the last committed record.
  bool IsLastResort() const;
  // Does nothing unless IsLastResort(). Schedules a pre-vote after `timeouts` election timeouts, unless an earlier
  // pre-vote is already scheduled. Hearing from a leader cancels the pre-vote.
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
  // roles. Becoming a follower doesn't stop the timer, because this replica may know of the leader only from a peer,
  // and that leader may be dead.
  Instant last_resort_at_ = Instant::Infinite();
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_CANDIDACY_H_
