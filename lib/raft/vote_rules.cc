#include "raft/vote_rules.h"

#include <set>

#include "base/invariant.h"
#include "base/simulation.h"
#include "raft/history.h"

namespace quorate::raft {
namespace {

// Returns the unreachable nodes, plus the leader if it has been silent for too long. An election doesn't wait for their
// votes.
std::set<NodeId> OutOfReach(const CoreState& state) {
  std::set<NodeId> nodes = state.peers.unreachable();
  if (state.leader.silent() != kNoNode) nodes.insert(state.leader.silent());
  return nodes;
}

}  // namespace

bool IsUpToDate(const CoreState& state, const LogPosition& candidate_end) {
  return candidate_end >= state.log.end();  // M-03: by last epoch, then by end offset
}

bool MissesLeader(const CoreState& state) {
  if (state.As<Leader>() != nullptr) return false;
  return state.As<Follower>() == nullptr || state.leader.IsInDoubt(state.now);
}

bool GrantsVote(const CoreState& state, const Message& message, const VoteRequest& request,
                const HistoryId& announced) {
  const bool has_campaigned = state.As<Candidate>() != nullptr || state.As<Leader>() != nullptr;
  if (!QUORATE_INVARIANT(request.epoch == state.epoch, "asked=", request.epoch.value(), " in=", state.epoch.value()) ||
      !QUORATE_INVARIANT(!has_campaigned || state.voted_for == state.config.self, "epoch=", state.epoch.value())) {
    return false;
  }

  // M-04: an epoch has one vote, and a repeated request gets the same answer.
  if (!request.pre_vote && state.voted_for.id != kNoNode) {
    QUORATE_MARK("C-20");
    return state.voted_for.Matches(message.from);
  }
  // M-03, M-08: the candidate's log is no worse than this one.
  if (!IsUpToDate(state, request.log_end)) {
    if (request.pre_vote) QUORATE_MARK("C-17");
    return false;
  }
  // M-08: a pre-vote needs doubt about the leader, and a vote needs an epoch without one.
  const bool is_free = state.As<Unattached>() != nullptr || state.As<Prospective>() != nullptr;
  if (request.pre_vote ? !MissesLeader(state) : !is_free || state.leader.id() != kNoNode) return false;
  // the candidate also has what this log has lost to damage. A pre-vote only tells what this replica still has.
  if (!request.pre_vote && state.lost_records.MayHaveForgotten(state.log.end(), request.log_end)) return false;

  // M-42: an empty candidate founds a quorum, and the vote makes this replica a founder. Only the announcement shows
  // that the request isn't a late one, from a founding in which a lost disk of this replica took part.
  if (state.stored.blank && request.log_end.end == Offset(0)) {
    return state.may_found && (request.pre_vote || message.standing->founding == announced);
  }
  // M-45: a bound replica votes only within its history.
  return !state.is_bound() || message.standing->history == state.history();
}

size_t BlankVotersThatBlock(const VoterSet& voters) {
  // M-48: half of these voters may have committed records with a voter that this set lacks.
  return voters.notes().may_grow ? (voters.size() + 1) / 2 : MajorityOf(voters.size());
}

RoundResult CountGrants(const CoreState& state, const VoteTally& tally) {
  const bool is_candidate = state.As<Candidate>() != nullptr;
  if (!QUORATE_INVARIANT(is_candidate || state.As<Prospective>() != nullptr, "epoch=", state.epoch.value()) ||
      !QUORATE_INVARIANT(!is_candidate || state.voted_for == state.config.self, "epoch=", state.epoch.value())) {
    return RoundResult::kOpen;
  }

  // M-04, M-07: the tally has at most one answer of each voter, and none of other replicas.
  size_t intact = 0;
  size_t blank = 0;  // these may have acknowledged records with a lost disk; founders haven't
  bool history_exists = false;
  for (const VoteTally::Ballot& ballot : tally.ballots()) {
    if (ballot.answer == VoteTally::Answer::kGranted) ++(state.MayHaveLostDisk(ballot.standing) ? blank : intact);
    history_exists = history_exists || KnowsOfHistory(ballot.standing);
  }
  const size_t majority = MajorityOf(tally.size());
  const bool all_grant = tally.HasMajority() && intact + blank == tally.size();
  const size_t forgetful = history_exists ? blank : 0;

  // M-43: a majority grants, without the blank voters. Or all grant, and the blank ones are no majority. Each committed
  // record is then on an intact voter, and this log is no worse than that voter's.
  const bool is_elected =
      intact >= majority || (all_grant && forgetful < BlankVotersThatBlock(state.voters_in_force()));
  // a replica whose log has lost its end needs every voter to show that it hasn't had those records.
  // What is left of its log may name it as the sole voter, and then nobody has shown anything.
  const bool all_deny = all_grant && forgetful == 0 && !state.voters_in_force().IsSoleVoter(state.config.self);
  const bool loses_nothing = !state.lost_records.Lacks(state.log.end()) || all_deny;
  if (is_elected && loses_nothing && !state.lost_records.LacksCommitted(state.log.end())) return RoundResult::kWon;
  return tally.Lost(OutOfReach(state), blank) ? RoundResult::kLost : RoundResult::kOpen;
}

}  // namespace quorate::raft
