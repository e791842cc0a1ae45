// File: raft/election.h
//
// Elections: rounds of pre-votes (KIP-996) and votes (Raft section 5.2), and resignation (KIP-595, EndQuorumEpoch).
// docs/internals/elections.md has the details.
#ifndef QUORATE_RAFT_ELECTION_H_
#define QUORATE_RAFT_ELECTION_H_

#include "absl/time/time.h"
#include "raft/candidacy.h"
#include "raft/core_state.h"
#include "raft/discovery.h"
#include "raft/history.h"
#include "raft/leader_link.h"
#include "raft/roles.h"

namespace quorate::raft {

class Elections {
 public:
  Elections(CoreState& state, Roles& roles, Candidacy& candidacy, LeaderLink& link, Discovery& discovery,
            History& history)
      : state_(state), roles_(roles), candidacy_(candidacy), link_(link), discovery_(discovery), history_(history) {}

  ElectionRound NewRound();
  void AskForVotes(ElectionRound& round);
  void RecordOwnVote(ElectionRound& round) const { round.tally.Record(state_.config.self, true, state_.standing()); }
  void CountRound();
  void CountPreVotes(Prospective& role);
  void CountVotes(Candidate& role);
  void GoOnWithElection(absl::Duration stored_for);
  void RunTimersOf(Unattached& role);
  void RunTimersOf(Prospective& role);
  void RunTimersOf(Candidate& role);
  void RunTimersOf(Resigned& role);
  Instant DeadlineOf(const Unattached& role) const;
  Instant DeadlineOf(const Prospective& role) const;
  Instant DeadlineOf(const Candidate& role) const;
  Instant DeadlineOf(const Resigned& role) const;
  void On(const Message& message, const VoteResponse& response);
  void On(const Message& message, const VoteRequest& request);
  void Resign(bool shutting_down);
  void SendEndEpoch(Resigned& role);
  void On(const Message& message, const EndEpochResponse& response);
  void On(const Message& message, const EndEpochRequest& request);
  // Call it when the application's state machine gets stuck or recovers. A stuck replica has election priority 0.
  // Also call it when CoreState::may_found changes.
  void PriorityChanged();

 private:
  void PreElectionFailed();
  void EndWaitForSlowDisks();
  void CastVote(const Message& message, const VoteRequest& request);
  bool RanksBefore(const ReplicaKey& asker, const LogPosition& asker_end) const;

  CoreState& state_;
  Roles& roles_;
  Candidacy& candidacy_;
  LeaderLink& link_;
  Discovery& discovery_;
  History& history_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_ELECTION_H_
