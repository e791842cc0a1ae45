// File: raft/candidacy.h
//
// Whether this replica may stand for election, and how soon.
//
// Replicas that would rather not lead: voters with priority 0, and, for as long as it lasts, a replica whose state
// machine is stuck (F-H02). The latter replicates like any other, and is of no use as a leader, because nobody gets an
// answer to what it commits. docs/elections.md tells the story.
//
// While it is stuck it behaves as a voter with priority 0: it votes and stores, stands for election only as the last
// resort, isn't named as a successor, and isn't transferred to. Its leader learns that with the priority in its
// fetches. A leader hands over as on request (transfer.cc): to a voter that isn't stuck and has, or soon has,
// everything that is committed. It doesn't just resign: a successor that lacks records can't win, and if none can
// stand there is no leader at all, where before there was one that at least committed. For the same reason it leads on
// while there is nobody to hand over to: a record that gets every state machine stuck must not cost the quorum its
// leader as well.
//
// Nor does it go at once. A record that gets state machines stuck gets all of them stuck, the leader's a moment before
// the others'; to hand over to one that is about to find out the same could leave everybody unwilling. So the leader
// first waits until the others have had time to say so.
//
// So leadership doesn't go back and forth: a replica that was found stuck takes it again only when it applies again.
#ifndef QUORATE_RAFT_CANDIDACY_H_
#define QUORATE_RAFT_CANDIDACY_H_

#include <cstdint>

#include "absl/time/time.h"
#include "raft/core_state.h"
#include "raft/futile_terms.h"

namespace quorate::raft {

// The elections that this replica has taken part in, over roles and epochs.
struct PastRounds {
  absl::Duration round_trip;  // of the last pre-votes that were won
  absl::Duration stored_for;  // the last epoch or vote took so long
  FutileTerms futile;
  int failed = 0;  // in a row
};

// For StandAtLast.
inline constexpr int kInAMoment = 0;
inline constexpr int kOthersFirst = 4;  // those that like to lead have several rounds before

class Candidacy {
 public:
  explicit Candidacy(CoreState& state) : state_(state) {}

  uint8_t Priority() const;  // that holds at present
  bool MayLead() const;      // may stand for election
  // Would rather not lead, but may have to: it can be the only one that has the last committed record.
  bool IsLastResort() const;
  // A last resort asks for pre-votes after so many election timeouts, unless it hears a leader first. A time set
  // before stays if it comes sooner.
  void StandAtLast(int timeouts);
  void CancelLastResort() { last_resort_at_ = Instant::Infinite(); }
  Instant last_resort_at() const { return last_resort_at_; }

  bool apply_stalled() const { return apply_stalled_; }
  void set_apply_stalled(bool stalled) { apply_stalled_ = stalled; }
  PastRounds& past_rounds() { return past_rounds_; }

 private:
  bool CountsInQuorum() const;  // a voter of the set in force, or of the one before while that isn't committed

  CoreState& state_;

  bool apply_stalled_ = false;
  PastRounds past_rounds_;
  // Unattached, Follower: when a last resort stands. It runs on when hearsay makes this node follow a leader that is
  // dead.
  Instant last_resort_at_ = Instant::Infinite();
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_CANDIDACY_H_
