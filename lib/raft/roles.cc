#include "raft/roles.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "raft/protocol.h"

namespace quorate::raft {

// The rest of a role's state ends with it, when the next one takes its place.
void Roles::LeaveRole() {
  if (Leader* role = state_.As<Leader>()) {
    const std::string why = absl::StrCat("leadership of epoch ", state_.epoch.value(), " was lost");
    protocol_.reads.FailReads(Reason::kLeadershipLost, why);
    protocol_.membership.FailChange(*role, Reason::kLeadershipLost, why);
  } else {
    protocol_.reads.FailReads(Reason::kNoLeader,
                              absl::StrCat("the leader of epoch ", state_.epoch.value(), " was lost sight of"));
  }
  protocol_.snapshot_fetch.ForgetRequest();
}

void Roles::EnterEpoch(Epoch epoch, ReplicaKey vote, const LeaderInfo& leader) {
  // A vote belongs to its epoch: a replica that enters one again may vote in it again (I-02).
  QUORATE_INVARIANT(epoch > state_.epoch, "epoch=", epoch.value(), " after=", state_.epoch.value());
  state_.epoch = epoch;
  state_.voted_for = vote;
  state_.leader.EnterEpoch(state_.now, leader);
  state_.window.OnNewEpoch();
  state_.peers.Recheck();
  state_.StoreElection();
}

void Roles::BecomeUnattached(Epoch epoch) {
  Unattached next;
  if (const Instant* running = state_.ElectionDeadline()) next.election_deadline = *running;
  LeaveRole();
  if (epoch > state_.epoch) EnterEpoch(epoch, ReplicaKey(), LeaderInfo());
  state_.leader.Forget();
  if (!protocol_.candidacy.MayLead()) {
    next.election_deadline = Instant::Infinite();
    protocol_.candidacy.CampaignAtLatest(kOthersFirst);
  } else if (next.election_deadline.is_infinite()) {
    next.election_deadline = state_.now + state_.timing.Election();
  }
  // Nobody is asked at once: most often a candidate is about to win, and will say so.
  next.first_request_id = state_.outbox.last_request_id() + 1;
  next.ask_at = state_.now + state_.timing.RetryBackoff();
  state_.role = next;
}

void Roles::BecomeFollower(Epoch epoch, const LeaderInfo& leader) {
  const bool same_epoch = epoch == state_.epoch;
  if (same_epoch && state_.leader.id() != kNoNode && state_.leader.id() != leader.id) {
    // M-25: an epoch has one leader, or votes were counted or remembered wrongly somewhere.
    return HaltWith(Reason::kCorruption,
                    absl::StrCat("two leaders in epoch ", epoch.value(), ": node ", state_.leader.id().value(),
                                 " and node ", leader.id.value(), "; one epoch must have one leader"));
  }
  const bool same_leader = same_epoch && state_.leader.id() == leader.id;
  if (!leader.endpoints.empty() && state_.leader.endpoints() != leader.endpoints) state_.peers.Recheck();
  if (same_leader && state_.As<Follower>() != nullptr) {
    if (!leader.endpoints.empty()) state_.leader.MovedTo(leader.endpoints);
    return;
  }
  LeaveRole();
  protocol_.discovery.ForgetLeaderless();
  if (!same_epoch) EnterEpoch(epoch, ReplicaKey(), leader);
  if (!same_leader) {
    state_.leader.Found(leader);
    state_.peers.Recheck();
  }
  if (state_.leader.endpoints().empty()) {
    state_.leader.MovedTo(leader.endpoints.empty() ? state_.EndpointsOf(leader.id) : leader.endpoints);
  }
  Follower& role = state_.role.emplace<Follower>();
  // An observer has nothing to lose by asking elsewhere soon, if what it was told turns out to be old.
  const bool asks_soon = !protocol_.candidacy.MayLead() && !state_.window.has_late_response();
  const absl::Duration wait = asks_soon ? 2 * state_.timing.Resend() : state_.timing.Fetch();
  role.fetch_deadline = state_.now + std::max(wait, state_.window.wait_min());
  protocol_.link.OpenSession(role);
}

void Roles::BecomeProspective() {
  protocol_.discovery.ForgetLeaderless();
  LeaveRole();  // leader_ stays: if the others still hear the leader, this replica goes back to it
  Prospective& role = state_.role.emplace<Prospective>(
      Prospective{.round = protocol_.elections.NewRound(), .election_deadline = state_.now + state_.timing.Election()});
  protocol_.elections.AskForVotes(role.round);
  protocol_.elections.RecordOwnVote(role.round);
  protocol_.elections.CountPreVotes(role);
}

void Roles::BecomeCandidate() {
  if (state_.epoch.value() == INT32_MAX)
    return HaltWith(Reason::kCorruption, "epochs are used up: the last one is 2147483647");
  LeaveRole();
  protocol_.history.Campaigns();
  EnterEpoch(protocol_.history.DrawNextEpoch(), state_.config.self, LeaderInfo());
  Candidate& role = state_.role.emplace<Candidate>(Candidate{.round = protocol_.elections.NewRound(),
                                                             .election_deadline = state_.now + state_.timing.Election(),
                                                             .own_vote_store = state_.effects.store->sequence});
  protocol_.elections.AskForVotes(role.round);
}

void Roles::BecomeLeader(const std::vector<ReplicaKey>& granting) {
  QUORATE_INVARIANT(state_.voted_for.Matches(state_.config.self), "epoch=", state_.epoch.value(),
                    " voted_for=", state_.voted_for.id.value());
  LeaveRole();
  protocol_.snapshot_fetch.ForgetDownload();  // M-23: a leader has everything that a snapshot stands for
  state_.leader.Found(LeaderInfo{state_.config.self.id, state_.EndpointsOf(state_.config.self.id)});
  protocol_.candidacy.past_rounds().failed = 0;
  protocol_.candidacy.past_rounds().futile.Elected(
      state_.now, state_.high_watermark, state_.voters_in_force().voters().size(), state_.timing.FutileTerm());
  Leader& role = state_.role.emplace<Leader>();
  role.epoch_start = state_.log.end_offset();
  role.since = state_.now;
  role.quorum_deadline = state_.now + state_.timing.CheckQuorum();
  // A leader that was elected as the last resort makes way as soon as another voter has the records that only it had.
  // So does one that is far behind in applying.
  role.relief_at = state_.now + state_.timing.Resend();
  for (const ReplicaKey& voter : state_.OtherVoters()) role.replicas.ForVoter(voter);
  protocol_.joining.NoteOwnElection();
  protocol_.leading.AppendLeaderChange(role, granting);
  protocol_.leading.SendBeginEpoch(role);
}

void Roles::BecomeResigned(const Leader& role, bool requested) {
  Resigned next;
  next.requested = requested;
  next.hand_over_until = state_.now + state_.timing.HandOver();
  next.successors = RankSuccessors(protocol_.transfers.Successors(role, /*only_fetching=*/false), Handover::kAtOnce,
                                   state_.high_watermark);
  for (const ReplicaKey& key : state_.OtherVoters()) next.untold.insert(key);
  LeaveRole();
  next.election_deadline = state_.shutting_down ? Instant::Infinite() : state_.now + state_.timing.Election();
  next.request_id = state_.outbox.NewRequestId();
  protocol_.elections.SendEndEpoch(state_.role.emplace<Resigned>(std::move(next)));
}

bool Roles::AcceptAnswer(const Message& message, Epoch epoch, const LeaderInfo& leader) {
  if (epoch < state_.epoch) return false;
  // The answering node may remember a life of ours that led; that life is over (M-02).
  const bool names_leader = leader.id >= NodeId(0) && leader.id != state_.config.self.id;
  const bool from_leader = names_leader && message.from.id == leader.id;
  if (epoch > state_.epoch) {
    // M-05: a higher epoch moves us on; it is never a vote or an acknowledgement for the epoch that we asked in.
    if (names_leader) {
      BecomeFollower(epoch, leader);
    } else {
      BecomeUnattached(epoch);
    }
    if (Follower* role = state_.As<Follower>(); role != nullptr && from_leader) protocol_.link.HeardLeader(*role);
    return false;
  }
  if (!names_leader || state_.leader.deposed()) return true;
  // Prospective: that others name the leader which we lost is no news; that it speaks to us itself is.
  if (state_.leader.id() == kNoNode || state_.leader.id() != leader.id || from_leader) BecomeFollower(epoch, leader);
  if (Follower* role = state_.As<Follower>(); role != nullptr && from_leader) protocol_.link.HeardLeader(*role);
  return state_.life != Life::kHalted;
}

void Roles::Halt(const absl::Status& cause) {
  if (state_.life == Life::kHalted) return;
  const std::string why = absl::StrCat("this node stopped itself: ", cause.message());
  protocol_.reads.FailReads(Reason::kHalted, why);
  if (Leader* role = state_.As<Leader>()) protocol_.membership.FailChange(*role, Reason::kHalted, why);
  protocol_.transfers.FailTransfer(Reason::kHalted, why);
  state_.life = Life::kHalted;
}

bool Roles::HaltIfFormattedAgain(const ReplicaKey& voter) {
  const VoterSet& known = state_.log.voters();
  if (!state_.log.has_voters_record() || known.size() != 1 || known.Contains(voter) || known.WasRemoved(voter)) {
    return false;
  }
  const ReplicaKey& sole = known.voters().front().key;
  if (sole.id != voter.id) return false;
  HaltWith(Reason::kCorruption,
           absl::StrCat("node ", sole.id.value(), ", the sole voter, was formatted again: it has the directory id ",
                        voter.directory.ToString(), " and another history, and this node's log is from directory ",
                        sole.directory.ToString(), ". This node keeps its data. Start node ", sole.id.value(),
                        " on its old directory, or see \"A lost sole controller\" in docs/manual/recover.md"));
  return true;
}

void Roles::HaltWith(Reason reason, absl::string_view what) {
  if (state_.life == Life::kHalted) return;
  absl::Status cause = MakeError(reason, Outcome::kUnknown, what);
  state_.effects.halt = cause;
  Halt(cause);
}

}  // namespace quorate::raft
