// File: raft/vote_rules.h
//
// The two decisions of an election: whether a voter grants its vote, and whether a candidate's grants elect it. Neither
// changes any state. election.h runs the rounds, and docs/internals/elections.md lists the rules.
#ifndef QUORATE_RAFT_VOTE_RULES_H_
#define QUORATE_RAFT_VOTE_RULES_H_

#include <cstddef>
#include <cstdint>

#include "quorate/messages.h"
#include "raft/core_state.h"
#include "raft/votes.h"

namespace quorate::raft {

bool IsUpToDate(const CoreState& state, const LogPosition& candidate_end);
// Whether this replica knows no leader, or has reason to doubt that its leader is alive.
bool MissesLeader(const CoreState& state);

// Decides a request for a vote or a pre-vote. This replica has entered the request's epoch. `announced` is the history
// id that the candidate drew after it had heard from this process, or zero.
bool GrantsVote(const CoreState& state, const Message& message, const VoteRequest& request, const HistoryId& announced);

// So many blank voters prevent an election in which all voters grant.
size_t BlankVotersThatBlock(const VoterSet& voters);

enum class RoundResult : uint8_t { kOpen, kWon, kLost };

// Decides this replica's own round of votes or pre-votes.
RoundResult CountGrants(const CoreState& state, const VoteTally& tally);

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_VOTE_RULES_H_
