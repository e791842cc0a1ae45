// Elections: rounds of pre-votes (KIP-996) and votes (Raft section 5.2), and leaving (KIP-595, EndQuorumEpoch).
// docs/elections.md tells the story.
#include <algorithm>
#include <utility>

#include "base/simulation.h"
#include "raft/core_impl.h"

namespace quorate::raft {

// ---- Asking -----------------------------------------------------------------------------------------

ElectionRound CoreImpl::NewRound() {
  return {.tally = VoteTally(voters_in_force()),
          .request_id = outbox_.NewRequestId(),
          .began = now_,
          .resend_at = Instant::Infinite()};
}

ElectionRound* CoreImpl::Round() {
  if (Prospective* role = As<Prospective>()) return &role->round;
  if (Candidate* role = As<Candidate>()) return &role->round;
  return nullptr;
}

void CoreImpl::AskForVotes(ElectionRound& round) {
  round.resend_at = now_ + timing_.Resend();
  const bool pre_vote = As<Prospective>() != nullptr;
  for (const ReplicaKey& voter : round.tally.Unanswered()) {
    if (voter.Matches(config_.self)) continue;
    outbox_.Ask(voter, round.request_id, VoteRequest{.epoch = epoch_, .log_end = log_.end(), .pre_vote = pre_vote});
  }
}

void CoreImpl::CountRound() {
  if (Prospective* role = As<Prospective>()) return CountPreVotes(*role);
  if (Candidate* role = As<Candidate>()) CountVotes(*role);
}

void CoreImpl::CountPreVotes(Prospective& role) {
  if (role.deferring) return;
  const VoteTally& tally = role.round.tally;
  if (tally.Won() && lost_records_.OthersHaveNoMore(tally, log_.end())) {
    const absl::Duration round_trip = std::min(now_ - role.round.began, timing_.RoundTripMax());
    past_rounds_.round_trip = round_trip;
    if (past_rounds_.futile.MustYield(now_, high_watermark_)) return PreElectionFailed();
    absl::Duration wait = tally.size() == 1 ? absl::ZeroDuration() : timing_.PriorityStagger(Priority(), round_trip);
    // Two stand at the same moment and both would ask for real votes: the better one goes first.
    if (role.saw_better_asker) wait = std::max(wait, timing_.Stagger(round_trip));
    if (wait == absl::ZeroDuration()) return BecomeCandidate();
    role.deferring = true;
    role.election_deadline = now_ + wait;
  } else if (tally.Lost(OutOfReach())) {
    PreElectionFailed();
  }
}

std::set<NodeId> CoreImpl::OutOfReach() const {
  std::set<NodeId> nodes = peers_.unreachable();
  if (leader_.silent() != kNoNode) nodes.insert(leader_.silent());
  return nodes;
}

void CoreImpl::CountVotes(Candidate& role) {
  if (role.round.tally.Won()) return BecomeLeader(role.round.tally.Granting());
  if (role.backing_off || !role.round.tally.Lost(OutOfReach())) return;
  // Raft section 9.3's random wait, exponential, so that the next round finds one candidate.
  role.backing_off = true;
  role.round.resend_at = Instant::Infinite();
  role.election_deadline =
      now_ + timing_.Backoff(++past_rounds_.failed, past_rounds_.round_trip) + timing_.Spread(past_rounds_.stored_for);
}

void CoreImpl::PreElectionFailed() {
  const absl::Duration backoff = timing_.Backoff(++past_rounds_.failed, past_rounds_.round_trip);
  if (leader_.id() == kNoNode || leader_.deposed()) {
    BecomeUnattached(epoch_);
    if (MayLead()) *ElectionDeadline() = now_ + backoff;
    StandAtLast(1);
    return;
  }
  // A majority still hears the leader, or can't be reached: follow it again. If its connection is what broke, ask
  // again soon: the others may be about to lose it too. If it was silence, ask again when theirs has become more of a
  // reason to grant, too: they do after half of their patience.
  BecomeFollower(epoch_, LeaderInfo(leader_.info()));
  if (Follower* role = As<Follower>()) {
    role->fetch_deadline = now_ + (leader_.gone() ? backoff : leader_.patience() / 2);
  }
}

// ---- Time -------------------------------------------------------------------------------------------

Instant* CoreImpl::ElectionDeadline() {
  return std::visit(
      [](auto& role) -> Instant* {
        if constexpr (requires { role.election_deadline; }) return &role.election_deadline;
        return nullptr;
      },
      role_);
}

// The clock of an election stands still while this node stores an epoch or a vote: nothing that it says leaves it
// before. And a voter that has its vote, or was asked for one, needs as long again on disks that are as slow. Else a
// quorum with disks slower than its election timeout would go from epoch to epoch and never elect anybody.
void CoreImpl::GoOnWithElection(absl::Duration stored_for) {
  past_rounds_.stored_for = stored_for;
  Instant* const deadline = ElectionDeadline();
  if (deadline != nullptr && !deadline->is_infinite()) *deadline = *deadline + timing_.AfterStore(stored_for);
  ElectionRound* const round = Round();
  if (round != nullptr && !round->resend_at.is_infinite()) {
    round->resend_at = std::max(round->resend_at, now_ + timing_.Resend());
  }
}

void CoreImpl::RunTimersOf(Unattached& role) {
  if (now_ >= role.ask_at) Discover(role);
  if (!SaysNothingNew() && now_ >= role.election_deadline) BecomeProspective();
}

void CoreImpl::RunTimersOf(Prospective& role) {
  if (SaysNothingNew()) return;
  if (now_ >= role.round.resend_at) AskForVotes(role.round);
  if (now_ < role.election_deadline) return;
  role.deferring ? BecomeCandidate() : PreElectionFailed();
}

void CoreImpl::RunTimersOf(Candidate& role) {
  if (SaysNothingNew()) return;
  if (now_ >= role.round.resend_at) AskForVotes(role.round);
  if (now_ >= role.election_deadline) BecomeProspective();
}

void CoreImpl::RunTimersOf(Resigned& role) {
  if (now_ >= role.resend_at) SendEndEpoch(role);
  if (SaysNothingNew() || now_ < role.election_deadline) return;
  // The old epoch is spent: nobody else can lead it, and this node must not again (KIP-595).
  role.election_deadline = Instant::Infinite();
  BecomeUnattached(epoch_ + 1);
}

Instant CoreImpl::DeadlineOf(const Unattached& role) const {
  return SaysNothingNew() ? role.ask_at : std::min({role.ask_at, role.election_deadline, last_resort_at_});
}

Instant CoreImpl::DeadlineOf(const Prospective& role) const {
  return SaysNothingNew() ? Instant::Infinite() : std::min(role.election_deadline, role.round.resend_at);
}

Instant CoreImpl::DeadlineOf(const Candidate& role) const {
  return SaysNothingNew() ? Instant::Infinite() : std::min(role.election_deadline, role.round.resend_at);
}

Instant CoreImpl::DeadlineOf(const Resigned& role) const {
  Instant next = role.resend_at;
  if (!SaysNothingNew()) next = std::min(next, role.election_deadline);
  return handing_over() ? std::min(next, role.hand_over_until) : next;
}

// ---- Answering --------------------------------------------------------------------------------------

void CoreImpl::On(const Message& message, const VoteResponse& response) {
  // M-08: an answer to a round that is over says nothing about this one.
  ElectionRound* round = Round();
  if (round == nullptr || message.request_id != round->request_id) return;
  if (!AcceptAnswer(message, response.epoch, response.leader)) return;
  round = Round();  // the answer may have ended it
  if (round == nullptr || message.request_id != round->request_id || response.error != PeerError::kNone) return;
  if (response.pre_vote != (As<Prospective>() != nullptr)) return;
  round->tally.Record(message.from, response.granted);
  CountRound();
}

void CoreImpl::On(const Message& message, const VoteRequest& request) {
  bool granted = false;
  const auto reply = [&](PeerError error) {
    auto response = Response<VoteResponse>(error);
    response.pre_vote = request.pre_vote;
    response.granted = granted;
    Reply(message, std::move(response));
  };
  const Epoch epoch_max = request.pre_vote ? request.epoch : request.epoch - 1;
  if (request.epoch < Epoch(0) || request.log_end.end < Offset(0) || request.log_end.epoch < Epoch(0) ||
      request.log_end.epoch > epoch_max) {
    return reply(PeerError::kInvalidRequest);
  }
  if (request.epoch < epoch_) return reply(PeerError::kFencedEpoch);
  if (request.epoch > epoch_) BecomeUnattached(request.epoch);
  if (!message.to.Matches(config_.self)) return reply(PeerError::kWrongVoter);  // F-N10
  if (lost_records_.listens_to_askers()) lost_records_.Asked(message.from, request.log_end, OtherVoters());

  // M-06: also a node that knows itself for an observer answers: the record that made it a voter may be on its way.
  // This node may be the only one that has the last committed record. Another one that has it, too, stands within a
  // moment.
  if (!IsUpToDate(request.log_end) && MissesLeader()) StandAtLast(kInAMoment);
  if (request.pre_vote) {
    // M-08: nothing is written, no timer and no last-contact time moves.
    Prospective* const rival = As<Prospective>();
    if (rival != nullptr && RanksBefore(message.from, request.log_end)) rival->saw_better_asker = true;
    granted = GrantsPreVote(request);
  } else {
    const bool voted_before = voted_for_.id != kNoNode;
    granted = GrantsVote(message, request);
    if (granted && !voted_before) {
      voted_for_ = message.from;
      lost_records_.VotedFor(request.log_end, epoch_);
      StoreElection();
      last_resort_at_ = Instant::Infinite();
      StandAtLast(kOthersFirst);
      leaderless_.reset();
      if (As<Prospective>() != nullptr) BecomeUnattached(epoch_);
      // M-10: only a granted vote resets the timer.
      if (Instant* timer = ElectionDeadline(); timer != nullptr && MayLead()) *timer = now_ + timing_.Election();
    }
  }
  if (granted && !is_voter()) QUORATE_MARK("C-16");
  reply(PeerError::kNone);
}

bool CoreImpl::IsUpToDate(const LogPosition& asker) const {
  return asker >= log_.end();  // M-03: by last epoch, then by end offset
}

bool CoreImpl::GrantsPreVote(const VoteRequest& request) const {
  if (!IsUpToDate(request.log_end)) {
    QUORATE_MARK("C-17");
    return false;  // M-08: liveness alone would let a stale log disturb for ever
  }
  return !lost_records_.IsBlankBefore(request.log_end) && MissesLeader();
}

bool CoreImpl::MissesLeader() const {
  if (As<Leader>() != nullptr) return false;
  return As<Follower>() == nullptr || leader_.IsInDoubt(now_);
}

bool CoreImpl::GrantsVote(const Message& message, const VoteRequest& request) const {
  if (voted_for_.id != kNoNode) {
    QUORATE_MARK("C-20");
    return voted_for_.Matches(message.from);  // M-04: the same answer, however often
  }
  const bool free = As<Unattached>() != nullptr || As<Prospective>() != nullptr;
  return free && leader_.id() == kNoNode && IsUpToDate(request.log_end) &&
         !lost_records_.MayHaveForgotten(log_.end(), request.log_end);
}

bool CoreImpl::RanksBefore(const ReplicaKey& asker, const LogPosition& asker_end) const {
  const std::vector<Voter>& voters = voters_in_force().voters();
  if (!voters_in_force().Contains(asker)) return false;
  if (asker_end != log_.end()) return asker_end > log_.end();
  // Equal logs: order by id, rotated by the epoch, so that it isn't always the same node that leads.
  const auto place = [&](NodeId id) {
    const auto at = std::find_if(voters.begin(), voters.end(), [id](const Voter& v) { return v.key.id == id; });
    return (static_cast<size_t>(at - voters.begin()) + static_cast<size_t>(epoch_.value())) % voters.size();
  };
  return place(asker.id) < place(config_.self.id);
}

// ---- Leaving ----------------------------------------------------------------------------------------

void CoreImpl::Resign(Instant now, bool shutting_down) {
  if (!Begin(now)) return;
  shutting_down_ = shutting_down_ || shutting_down;
  if (Leader* role = As<Leader>()) return BecomeResigned(*role, /*requested=*/true);
  if (!shutting_down_) return;
  if (Instant* deadline = ElectionDeadline()) *deadline = Instant::Infinite();
  if (Round() != nullptr) BecomeUnattached(epoch_);
}

void CoreImpl::SendEndEpoch(Resigned& role) {
  role.resend_at = role.untold.empty() ? Instant::Infinite() : now_ + timing_.Resend();
  for (const ReplicaKey& voter : role.untold) {
    outbox_.Ask(voter, role.request_id, EndEpochRequest{.epoch = epoch_, .preferred_successors = role.successors});
  }
}

void CoreImpl::On(const Message& message, const EndEpochResponse& response) {
  const auto role = [&] {
    Resigned* const resigned = As<Resigned>();
    return resigned != nullptr && resigned->request_id == message.request_id ? resigned : nullptr;
  };
  if (role() == nullptr || !AcceptAnswer(message, response.epoch, response.leader) || role() == nullptr) return;
  std::erase_if(role()->untold, [&](const ReplicaKey& key) { return key.Matches(message.from); });
  if (role()->untold.empty()) role()->resend_at = Instant::Infinite();
}

void CoreImpl::On(const Message& message, const EndEpochRequest& request) {
  const auto reply = [&](PeerError error) { Reply(message, Response<EndEpochResponse>(error)); };
  if (request.epoch < Epoch(0)) return reply(PeerError::kInvalidRequest);
  if (request.epoch < epoch_) return reply(PeerError::kFencedEpoch);
  if (request.epoch > epoch_) BecomeUnattached(request.epoch);
  if (!message.to.Matches(config_.self)) return reply(PeerError::kWrongVoter);
  reply(PeerError::kNone);
  Follower* const follower = leader_.id() == message.from.id ? As<Follower>() : nullptr;
  if (follower == nullptr && As<Unattached>() == nullptr) return;
  leader_.IsDeposed();
  if (!MayLead()) return LeaderIsGone();

  const auto& list = request.preferred_successors;
  const auto self =
      std::find_if(list.begin(), list.end(), [&](const ReplicaKey& k) { return k.Matches(config_.self); });
  const auto position = static_cast<size_t>(self - list.begin());
  // The first asks for real votes at once: the leader itself says that there is none to disturb, which is all that a
  // pre-vote would find out, and a real vote is safe at any time.
  if (position == 0 && !list.empty() && !lost_records_.Lacks(log_.end())) return BecomeCandidate();
  leader_.IsGone();
  if (follower != nullptr) follower->session.reset();
  // A repeated goodbye doesn't start the wait again.
  Instant& deadline = follower != nullptr ? follower->fetch_deadline : *ElectionDeadline();
  deadline = std::min(deadline, now_ + timing_.SuccessorWait(position, list.size()));
}

}  // namespace quorate::raft
