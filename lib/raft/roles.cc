// The transitions between roles: the only place where role_ and epoch_ change. A change is complete in memory before
// the event returns, so nobody sees a new epoch with an old role (M-11); what is sent about it waits in the outbox
// until it is stored (M-01).
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "raft/core_impl.h"

namespace quorate::raft {

// Whatever else a role remembers ends with it, when the next one takes its place.
void CoreImpl::LeaveRole() {
  if (Leader* role = As<Leader>()) {
    const std::string why = absl::StrCat("leadership of epoch ", epoch_.value(), " was lost");
    FailReads(Reason::kLeadershipLost, why);
    FailChange(*role, Reason::kLeadershipLost, why);
  } else {
    FailReads(Reason::kNoLeader, absl::StrCat("the leader of epoch ", epoch_.value(), " was lost sight of"));
  }
  if (intake_.download.has_value()) intake_.download->question = PieceQuestion();
}

void CoreImpl::EnterEpoch(Epoch epoch, ReplicaKey vote, const LeaderInfo& leader) {
  // A vote belongs to its epoch: whoever enters one again may vote in it again (I-02).
  QUORATE_INVARIANT(epoch > epoch_, "epoch=", epoch.value(), " after=", epoch_.value());
  epoch_ = epoch;
  voted_for_ = vote;
  leader_.EnterEpoch(now_, leader);
  peers_.Recheck();
  StoreElection();
}

void CoreImpl::StoreElection() {
  const uint64_t sequence = outbox_.BeginStore();
  disk_wait_.Storing(now_, sequence);
  effects_.store = StoreElectionState{ElectionState{epoch_, voted_for_, leader_.id()}, sequence};
}

void CoreImpl::BecomeUnattached(Epoch epoch) {
  Unattached next;
  if (const Instant* running = ElectionDeadline()) next.election_deadline = *running;
  LeaveRole();
  if (epoch > epoch_) EnterEpoch(epoch, ReplicaKey(), LeaderInfo());
  leader_.Forget();
  if (!MayLead()) {
    next.election_deadline = Instant::Infinite();
    StandAtLast(kOthersFirst);
  } else if (next.election_deadline.is_infinite()) {
    next.election_deadline = now_ + timing_.Election();
  }
  // Nobody is asked at once: most often a candidate is about to win, and will say so.
  next.first_request_id = outbox_.last_request_id() + 1;
  next.ask_at = now_ + timing_.RetryBackoff();
  role_ = next;
}

void CoreImpl::BecomeFollower(Epoch epoch, const LeaderInfo& leader) {
  const bool same_epoch = epoch == epoch_;
  if (same_epoch && leader_.id() != kNoNode && leader_.id() != leader.id) {
    // M-25: an epoch has one leader, or votes were counted or remembered wrongly somewhere.
    return HaltWith(Reason::kCorruption,
                    absl::StrCat("two leaders in epoch ", epoch.value(), ": node ", leader_.id().value(), " and node ",
                                 leader.id.value(), "; one epoch must have one leader"));
  }
  const bool same_leader = same_epoch && leader_.id() == leader.id;
  if (!leader.endpoints.empty() && leader_.endpoints() != leader.endpoints) peers_.Recheck();
  if (same_leader && As<Follower>() != nullptr) {
    if (!leader.endpoints.empty()) leader_.MovedTo(leader.endpoints);
    return;
  }
  LeaveRole();
  leaderless_.reset();
  if (!same_epoch) EnterEpoch(epoch, ReplicaKey(), leader);
  if (!same_leader) {
    leader_.Found(leader);
    peers_.Recheck();
  }
  if (leader_.endpoints().empty()) {
    leader_.MovedTo(leader.endpoints.empty() ? EndpointsOf(leader.id) : leader.endpoints);
  }
  Follower& role = role_.emplace<Follower>();
  // An observer has nothing to lose by asking elsewhere soon, if what it was told turns out to be old.
  role.fetch_deadline = now_ + (MayLead() ? timing_.Fetch() : 2 * timing_.Resend());
  OpenSession(role);
}

void CoreImpl::BecomeProspective() {
  leaderless_.reset();
  LeaveRole();  // leader_ stays: if the others still hear the leader, this replica goes back to it
  Prospective& role =
      role_.emplace<Prospective>(Prospective{.round = NewRound(), .election_deadline = now_ + timing_.Election()});
  AskForVotes(role.round);
  role.round.tally.Record(config_.self, true);
  CountPreVotes(role);
}

void CoreImpl::BecomeCandidate() {
  if (epoch_.value() == INT32_MAX)
    return HaltWith(Reason::kCorruption, "epochs are used up: the last one is 2147483647");
  LeaveRole();
  EnterEpoch(epoch_ + 1, config_.self, LeaderInfo());
  lost_records_.VotedFor(log_.end(), epoch_);
  Candidate& role = role_.emplace<Candidate>(Candidate{
      .round = NewRound(), .election_deadline = now_ + timing_.Election(), .own_vote_store = effects_.store->sequence});
  AskForVotes(role.round);
}

void CoreImpl::BecomeLeader(const std::vector<ReplicaKey>& granting) {
  QUORATE_INVARIANT(voted_for_.Matches(config_.self), "epoch=", epoch_.value(), " voted_for=", voted_for_.id.value());
  LeaveRole();
  ForgetDownload();  // M-23: whoever leads has everything that a snapshot stands for
  leader_.Found(LeaderInfo{config_.self.id, EndpointsOf(config_.self.id)});
  past_rounds_.failed = 0;
  past_rounds_.futile.Elected(now_, high_watermark_, voters_in_force().voters().size(), timing_.FutileTerm());
  Leader& role = role_.emplace<Leader>();
  role.epoch_start = log_.end_offset();
  role.since = now_;
  role.quorum_deadline = now_ + timing_.CheckQuorum();
  // A leader that was elected as the last resort makes way as soon as another voter has the records that only it had.
  if (Priority() == kPriorityNever) role.relief_at = now_ + timing_.Resend();
  for (const ReplicaKey& voter : OtherVoters()) role.replicas.ForVoter(voter);
  AppendLeaderChange(role, granting);
  SendBeginEpoch(role);
}

std::vector<Successor> CoreImpl::Successors(const Leader& role, bool only_fetching) const {
  std::vector<Successor> successors;
  for (const ReplicaKey& key : OtherVoters()) {
    if (only_fetching && !FetchedLately(role, key)) continue;
    Successor& successor = successors.emplace_back(Successor{.key = key});
    successor.chosen = transfer_.has_value() && transfer_->target == key;
    const raft::Progress* replica = role.replicas.Find(key);
    if (replica == nullptr) continue;
    successor.priority = replica->priority;
    successor.durable_end = replica->durable_end();
  }
  return successors;
}

void CoreImpl::BecomeResigned(const Leader& role, bool requested) {
  Resigned next;
  next.requested = requested;
  next.hand_over_until = now_ + timing_.HandOver();
  next.successors = RankSuccessors(Successors(role, /*only_fetching=*/false), Handover::kAtOnce, high_watermark_);
  for (const ReplicaKey& key : OtherVoters()) next.untold.insert(key);
  LeaveRole();
  next.election_deadline = shutting_down_ ? Instant::Infinite() : now_ + timing_.Election();
  next.request_id = outbox_.NewRequestId();
  SendEndEpoch(role_.emplace<Resigned>(std::move(next)));
}

}  // namespace quorate::raft
