// File: raft/candidacy.h
//
// Decides whether this replica may become a candidate, and how soon. docs/internals/elections.md has the details.
//
// A replica is stuck while its state machine can't make progress (F-H02). A stuck replica is useless as a leader,
// because callers get no result for the committed records. A voter that is stuck or has priority 0 is called a *last
// resort*: it campaigns only if no other voter takes the lead.
//
// A stuck replica still votes and stores records. It reports priority 0 in its fetch requests, so the leader never
// chooses it as a successor. The replica regains its priority only when its state machine makes progress. This keeps
// leadership from flapping.
//
// A stuck leader is a slow one, and its driver has it hand over (EngineCore::HandOver). If there is no suitable
// successor, it keeps leading, since it can still commit. So the quorum keeps a leader even if one record blocks every
// state machine.
//
// A replica is *busy* while its state machine works, but is far behind the log: it loads a snapshot, replays the log
// after a start, or lags (apply_backlog.h). A new leader serves nobody until it has applied its log. So a busy voter
// ranks after every voter that is ready, in elections and as a successor. Unlike a last resort, it campaigns as usual,
// only a moment later.
#ifndef QUORATE_RAFT_CANDIDACY_H_
#define QUORATE_RAFT_CANDIDACY_H_

#include <cstddef>
#include <cstdint>

#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/types.h"
#include "raft/apply_backlog.h"
#include "raft/core_state.h"

namespace quorate::raft {

// Detects a voter that is elected again and again without committing anything. Such a voter yields: for a while, it
// lets the other voters win the elections.
//
// A voter is called faulty here if it can win an election but can't serve fetch requests. A faulty leader normally
// resigns after a timeout, and names a successor (M-09). But a second faulty voter may win a new election before that
// timeout. The two voters can then take turns as leader. The healthy voters may never win, for two reasons:
// - Every new leader appends a record, and a faulty leader can't replicate it. So a faulty voter always has the most
//   up-to-date log.
// - The faulty voters may have the highest priorities.
//
// Voters yield only in a quorum of five or more. In a smaller quorum, two faulty voters leave no healthy majority.
class FutileTerms {
 public:
  // Call when this replica wins an election. `term` is not a Raft term, but the time that one faulty leader wastes: the
  // duration of its election, plus the time until it resigns.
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

// Statistics on this replica's past elections. A round is one attempt to collect pre-votes or votes. The statistics
// survive a change of role or epoch.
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
  explicit Candidacy(CoreState& state) : state_(state), own_priority_(state.config.priority) {}

  uint8_t Priority() const;  // the effective priority
  bool MayLead() const;      // whether this replica may become a candidate
  // Whether this replica is a voter that is stuck or has priority 0. Such a voter must still campaign eventually. It
  // may be the only live voter with the last committed record, and then no other voter can win.
  bool IsLastResort() const;
  // Schedules a pre-vote after `timeouts` election timeouts, unless an earlier pre-vote is already scheduled. This
  // replica cancels the pre-vote when it hears from a leader. The call does nothing unless IsLastResort() is true.
  void CampaignAtLatest(int timeouts);
  void CancelLastResort() { last_resort_at_ = Instant::Infinite(); }
  Instant last_resort_at() const { return last_resort_at_; }

  void NoteApplied(Offset end) { backlog_.Note(state_.now, end, state_.high_watermark, state_.log.end_offset()); }
  bool IsBusy() const;
  bool IsFarBehind() const { return backlog_.Lag(state_.now) >= kSlowLag; }
  // A replica that has handed over for slowness rests: its priority is at most 1, which a host's balancer respects.
  void RestUntil(Instant when) { rests_until_ = when; }
  Instant rests_until() const { return rests_until_; }  // infinite if it doesn't rest
  // The priority by which this replica waits after its pre-vote. A busy replica's is below every ready one's.
  int ElectionRank() const;
  const ApplyBacklog& backlog() const { return backlog_; }

  void set_own_priority(uint8_t priority) { own_priority_ = priority; }
  bool apply_stalled() const { return apply_stalled_; }
  void set_apply_stalled(bool stalled) { apply_stalled_ = stalled; }
  PastRounds& past_rounds() { return past_rounds_; }

 private:
  bool HasStanding() const;
  bool CountsInQuorum() const;  // true for a voter, and for a former voter until its removal is committed

  CoreState& state_;

  uint8_t own_priority_;
  bool apply_stalled_ = false;
  Instant rests_until_ = Instant::Infinite();
  ApplyBacklog backlog_;
  PastRounds past_rounds_;
  // The time at which this replica will campaign as a last resort. The timer applies only in the Unattached and
  // Follower roles. Becoming a follower doesn't stop the timer, because a peer may have named a leader that is dead. A
  // message from the leader itself does stop the timer.
  Instant last_resort_at_ = Instant::Infinite();
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_CANDIDACY_H_
