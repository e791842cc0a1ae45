#include "raft/election.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/simulation.h"
#include "raft/vote_rules.h"

namespace quorate::raft {
namespace {

// A host's links report dead voters, so a silent one is probably storing its vote. A new round would make it store
// another. The wait ends with the fetch timeout, and applies only where that exceeds every election timeout.
bool AwaitsSlowVote(const CoreState& state, const Candidate& role) {
  const QuorumTimeouts& timeouts = state.config.timeouts;
  if (!state.config.links_are_monitored || timeouts.fetch <= 2 * timeouts.election) return false;
  if (role.backing_off || state.now - role.round.began >= timeouts.fetch) return false;
  bool awaits = false;
  for (const VoteTally::Ballot& ballot : role.round.tally.ballots()) {
    if (ballot.answer == VoteTally::Answer::kRefused) return false;
    awaits |= ballot.answer == VoteTally::Answer::kNone && !state.peers.unreachable().contains(ballot.voter.id);
  }
  return awaits;
}

}  // namespace

// ---- Asking -----------------------------------------------------------------------------------------

ElectionRound Elections::NewRound() {
  return {.tally = VoteTally(state_.voters_in_force()),
          .request_id = state_.outbox.NewRequestId(),
          .began = state_.now,
          .resend_at = Instant::Infinite()};
}

void Elections::AskForVotes(ElectionRound& round) {
  round.resend_at = state_.now + state_.timing.Resend();
  const bool pre_vote = state_.As<Prospective>() != nullptr;
  for (const ReplicaKey& voter : round.tally.Unanswered()) {
    if (voter.Matches(state_.config.self)) continue;
    state_.outbox.Ask(voter, round.request_id,
                      VoteRequest{.epoch = state_.epoch, .log_end = state_.log.end(), .pre_vote = pre_vote});
  }
}

void Elections::CountRound() {
  if (Prospective* role = state_.As<Prospective>()) return CountPreVotes(*role);
  if (Candidate* role = state_.As<Candidate>()) CountVotes(*role);
}

void Elections::CountPreVotes(Prospective& role) {
  if (role.deferring) return;
  const VoteTally& tally = role.round.tally;
  const RoundResult result = CountGrants(state_, tally);
  if (result == RoundResult::kWon) {
    state_.lost_records.WonRound(state_.log.end(), state_.epoch);
    const absl::Duration round_trip = std::min(state_.now - role.round.began, state_.timing.RoundTripMax());
    candidacy_.past_rounds().round_trip = round_trip;
    if (candidacy_.past_rounds().futile.MustYield(state_.now, state_.high_watermark)) return PreElectionFailed();
    absl::Duration wait =
        tally.size() == 1 ? absl::ZeroDuration() : state_.timing.PriorityStagger(candidacy_.ElectionRank(), round_trip);
    // Two stand at the same moment and both would ask for real votes: the better one goes first.
    if (role.saw_better_asker) wait = std::max(wait, state_.timing.Stagger(round_trip));
    if (wait == absl::ZeroDuration()) return roles_.BecomeCandidate();
    role.deferring = true;
    role.election_deadline = state_.now + wait;
  } else if (result == RoundResult::kLost) {
    PreElectionFailed();
  }
}

void Elections::CountVotes(Candidate& role) {
  const RoundResult result = CountGrants(state_, role.round.tally);
  if (result == RoundResult::kWon) {
    state_.lost_records.WonRound(state_.log.end(), state_.epoch);
    return roles_.BecomeLeader(role.round.tally.Granting());
  }
  if (role.backing_off || result != RoundResult::kLost) return;
  // Raft section 9.3's random wait, exponential, so that the next round finds one candidate.
  role.backing_off = true;
  role.round.resend_at = Instant::Infinite();
  role.election_deadline =
      state_.now + state_.timing.Backoff(++candidacy_.past_rounds().failed, candidacy_.past_rounds().round_trip) +
      state_.timing.Spread(candidacy_.past_rounds().stored_for);
}

void Elections::PreElectionFailed() {
  const absl::Duration backoff =
      state_.timing.Backoff(++candidacy_.past_rounds().failed, candidacy_.past_rounds().round_trip);
  if (state_.leader.id() == kNoNode || state_.leader.deposed()) {
    roles_.BecomeUnattached(state_.epoch);
    if (candidacy_.MayLead()) *state_.ElectionDeadline() = state_.now + backoff;
    candidacy_.CampaignAtLatest(1);
    return;
  }
  // A majority still hears the leader, or can't be reached: follow it again. If its connection is what broke, ask
  // again soon: the others may be about to lose it too. If it was silence, ask again when theirs has become more of a
  // reason to grant, too: they do after half of their patience.
  roles_.BecomeFollower(state_.epoch, LeaderInfo(state_.leader.info()));
  if (Follower* role = state_.As<Follower>()) {
    role->fetch_deadline = state_.now + (state_.leader.gone() ? backoff : state_.leader.patience() / 2);
  }
}

// ---- Time -------------------------------------------------------------------------------------------

// The clock of an election stands still while this node stores an epoch or a vote: nothing that it says leaves it
// before. And a voter that has its vote, or was asked for one, needs as long again on disks that are as slow. Else a
// quorum with disks slower than its election timeout would go from epoch to epoch and never elect anybody.
void Elections::GoOnWithElection(absl::Duration stored_for) {
  candidacy_.past_rounds().stored_for = stored_for;
  Instant* const deadline = state_.ElectionDeadline();
  if (deadline != nullptr && !deadline->is_infinite()) *deadline = *deadline + state_.timing.AfterStore(stored_for);
  ElectionRound* const round = state_.Round();
  if (round != nullptr && !round->resend_at.is_infinite()) {
    round->resend_at = std::max(round->resend_at, state_.now + state_.timing.Resend());
  }
}

// A disk that has stalled once looks like a slow one, so the extension can be ten times the stall. But the asker has
// stopped waiting for the others' votes, and may be unable to win without this node's log.
void Elections::EndWaitForSlowDisks() {
  Unattached* const role = state_.As<Unattached>();
  if (role == nullptr || role->election_deadline.is_infinite()) return;
  if (role->election_deadline > state_.now + state_.timing.ElectionMax())
    role->election_deadline = state_.now + state_.timing.Election();
}

void Elections::RunTimersOf(Unattached& role) {
  if (state_.now >= role.ask_at) discovery_.Discover(role);
  if (!state_.SaysNothingNew() && state_.now >= role.election_deadline) roles_.BecomeProspective();
}

void Elections::RunTimersOf(Prospective& role) {
  if (state_.SaysNothingNew()) return;
  if (state_.now >= role.round.resend_at) AskForVotes(role.round);
  if (state_.now < role.election_deadline) return;
  role.deferring ? roles_.BecomeCandidate() : PreElectionFailed();
}

void Elections::RunTimersOf(Candidate& role) {
  if (state_.SaysNothingNew()) return;
  if (state_.now >= role.round.resend_at) AskForVotes(role.round);
  if (state_.now < role.election_deadline) return;
  if (!AwaitsSlowVote(state_, role)) return roles_.BecomeProspective();
  role.election_deadline = state_.now + state_.timing.Resend();
}

void Elections::RunTimersOf(Resigned& role) {
  if (state_.now >= role.resend_at) SendEndEpoch(role);
  if (state_.SaysNothingNew() || state_.now < role.election_deadline) return;
  // The old epoch is spent: nobody else can lead it, and this node must not again (KIP-595).
  role.election_deadline = Instant::Infinite();
  roles_.BecomeUnattached(state_.epoch + 1);
}

Instant Elections::DeadlineOf(const Unattached& role) const {
  return state_.SaysNothingNew() ? role.ask_at
                                 : std::min({role.ask_at, role.election_deadline, candidacy_.last_resort_at()});
}

Instant Elections::DeadlineOf(const Prospective& role) const {
  return state_.SaysNothingNew() ? Instant::Infinite() : std::min(role.election_deadline, role.round.resend_at);
}

Instant Elections::DeadlineOf(const Candidate& role) const {
  return state_.SaysNothingNew() ? Instant::Infinite() : std::min(role.election_deadline, role.round.resend_at);
}

Instant Elections::DeadlineOf(const Resigned& role) const {
  Instant next = role.resend_at;
  if (!state_.SaysNothingNew()) next = std::min(next, role.election_deadline);
  return state_.handing_over() ? std::min(next, role.hand_over_until) : next;
}

// ---- Answering --------------------------------------------------------------------------------------

void Elections::On(const Message& message, const VoteResponse& response) {
  // M-08: an answer to a round that is over says nothing about this one.
  ElectionRound* round = state_.Round();
  if (round == nullptr || message.request_id != round->request_id) return;
  if (!roles_.AcceptAnswer(message, response.epoch, response.leader)) return;
  round = state_.Round();  // the answer may have ended it
  if (round == nullptr || message.request_id != round->request_id || response.error != PeerError::kNone) return;
  if (response.pre_vote != (state_.As<Prospective>() != nullptr)) return;
  round->tally.Record(message.from, response.granted, *message.standing);
  CountRound();
}

void Elections::On(const Message& message, const VoteRequest& request) {
  bool granted = false;
  const auto reply = [&](PeerError error) {
    auto response = state_.Response<VoteResponse>(error);
    response.pre_vote = request.pre_vote;
    response.granted = granted;
    state_.Reply(message, std::move(response));
  };
  const Epoch epoch_max = request.pre_vote ? request.epoch : request.epoch - 1;
  if (request.epoch < Epoch(0) || request.log_end.end < Offset(0) || request.log_end.epoch < Epoch(0) ||
      request.log_end.epoch > epoch_max) {
    return reply(PeerError::kInvalidRequest);
  }
  if (request.epoch < state_.epoch) return reply(PeerError::kFencedEpoch);
  if (request.epoch > state_.epoch) roles_.BecomeUnattached(request.epoch);
  if (!message.to.Matches(state_.config.self)) return reply(PeerError::kWrongVoter);  // F-N10

  // M-06: also a node that knows itself for an observer answers: the record that made it a voter may be on its way.
  // This node may be the only one that has the last committed record. Another one that has it, too, stands within a
  // moment.
  if (!IsUpToDate(state_, request.log_end) && MissesLeader(state_)) {
    candidacy_.CampaignAtLatest(kInAMoment);
    if (request.pre_vote) EndWaitForSlowDisks();
  }
  granted = GrantsVote(state_, message, request, history_.AnnouncedBy(message.from.id));
  if (request.pre_vote) {
    // M-08: nothing is written, no timer is put off, and no last-contact time moves.
    Prospective* const rival = state_.As<Prospective>();
    if (rival != nullptr && RanksBefore(message.from, request.log_end)) rival->saw_better_asker = true;
  } else if (granted && state_.voted_for.id == kNoNode) {
    CastVote(message, request);
  }
  if (granted && !state_.is_voter()) QUORATE_MARK("C-16");
  reply(PeerError::kNone);
}

void Elections::CastVote(const Message& message, const VoteRequest& request) {
  state_.voted_for = message.from;
  history_.VotedFor(message, request.log_end);
  state_.StoreElection();
  candidacy_.CancelLastResort();
  candidacy_.CampaignAtLatest(kOthersFirst);
  discovery_.ForgetLeaderless();
  if (state_.As<Prospective>() != nullptr) roles_.BecomeUnattached(state_.epoch);
  // M-10: only a granted vote resets the timer.
  if (Instant* timer = state_.ElectionDeadline(); timer != nullptr && candidacy_.MayLead())
    *timer = state_.now + state_.timing.Election();
}

bool Elections::RanksBefore(const ReplicaKey& asker, const LogPosition& asker_end) const {
  const std::vector<Voter>& voters = state_.voters_in_force().voters();
  if (!state_.voters_in_force().Contains(asker)) return false;
  if (asker_end != state_.log.end()) return asker_end > state_.log.end();
  // Equal logs: order by id, rotated by the epoch, so that it isn't always the same node that leads.
  const auto place = [&](NodeId id) {
    const auto at = std::find_if(voters.begin(), voters.end(), [id](const Voter& v) { return v.key.id == id; });
    return (static_cast<size_t>(at - voters.begin()) + static_cast<size_t>(state_.epoch.value())) % voters.size();
  };
  return place(asker.id) < place(state_.config.self.id);
}

// ---- Leaving ----------------------------------------------------------------------------------------

void Elections::Resign(bool shutting_down) {
  state_.shutting_down = state_.shutting_down || shutting_down;
  if (Leader* role = state_.As<Leader>()) return roles_.BecomeResigned(*role, /*requested=*/true);
  if (!state_.shutting_down) return;
  if (Instant* deadline = state_.ElectionDeadline()) *deadline = Instant::Infinite();
  if (state_.Round() != nullptr) roles_.BecomeUnattached(state_.epoch);
}

void Elections::SendEndEpoch(Resigned& role) {
  role.resend_at = role.untold.empty() ? Instant::Infinite() : state_.now + state_.timing.Resend();
  for (const ReplicaKey& voter : role.untold) {
    state_.outbox.Ask(voter, role.request_id,
                      EndEpochRequest{.epoch = state_.epoch, .preferred_successors = role.successors});
  }
}

void Elections::On(const Message& message, const EndEpochResponse& response) {
  const auto role = [&] {
    Resigned* const resigned = state_.As<Resigned>();
    return resigned != nullptr && resigned->request_id == message.request_id ? resigned : nullptr;
  };
  if (role() == nullptr || !roles_.AcceptAnswer(message, response.epoch, response.leader) || role() == nullptr) return;
  std::erase_if(role()->untold, [&](const ReplicaKey& key) { return key.Matches(message.from); });
  if (role()->untold.empty()) role()->resend_at = Instant::Infinite();
}

void Elections::On(const Message& message, const EndEpochRequest& request) {
  const auto reply = [&](PeerError error) { state_.Reply(message, state_.Response<EndEpochResponse>(error)); };
  if (request.epoch < Epoch(0)) return reply(PeerError::kInvalidRequest);
  if (request.epoch < state_.epoch) return reply(PeerError::kFencedEpoch);
  if (request.epoch > state_.epoch) roles_.BecomeUnattached(request.epoch);
  if (!message.to.Matches(state_.config.self)) return reply(PeerError::kWrongVoter);
  reply(PeerError::kNone);
  Follower* const follower = state_.leader.id() == message.from.id ? state_.As<Follower>() : nullptr;
  if (follower == nullptr && state_.As<Unattached>() == nullptr) return;
  const bool is_news = !state_.leader.deposed();
  state_.leader.IsDeposed();
  if (!candidacy_.MayLead()) return link_.LeaderIsGone();

  const auto& list = request.preferred_successors;
  const auto self =
      std::find_if(list.begin(), list.end(), [&](const ReplicaKey& k) { return k.Matches(state_.config.self); });
  const auto position = static_cast<size_t>(self - list.begin());
  // The first asks for real votes at once: the leader itself says that there is none to disturb, which is all that a
  // pre-vote would find out, and a real vote is safe at any time.
  const bool lacks_records =
      state_.lost_records.Lacks(state_.log.end()) || state_.lost_records.LacksCommitted(state_.log.end());
  if (position == 0 && !list.empty() && !lacks_records) return roles_.BecomeCandidate();
  state_.leader.IsGone();
  if (follower != nullptr) follower->session.reset();
  // A repeated goodbye doesn't start the wait again.
  Instant& deadline = follower != nullptr ? follower->fetch_deadline : *state_.ElectionDeadline();
  const Instant earliest = position == 0 ? state_.now : state_.now + state_.timing.HeadStart();
  if (is_news) deadline = std::max(deadline, earliest);
  deadline = std::min(deadline, earliest + state_.timing.SuccessorWait(position, list.size()));
}

void Elections::PriorityChanged() {
  if (state_.Round() != nullptr) {
    if (!candidacy_.MayLead()) roles_.BecomeUnattached(state_.epoch);
  } else if (Unattached* unattached = state_.As<Unattached>()) {
    if (!candidacy_.MayLead()) {
      unattached->election_deadline = Instant::Infinite();
      candidacy_.CampaignAtLatest(kOthersFirst);
    } else if (unattached->election_deadline.is_infinite()) {
      unattached->election_deadline = state_.now + state_.timing.Election();
    }
  }
}

}  // namespace quorate::raft
