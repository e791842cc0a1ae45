#include "raft/sleep.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

namespace quorate::raft {
namespace {

// The leader's next tick asks the replica whether it still follows.
void Rouse(Instant now, Leader& role, Progress& replica) {
  replica.may_sleep = replica.asleep = replica.begin_acknowledged = false;
  replica.begin_sent.reset();
  replica.checked_round = 0;
  role.tick_at = now;
}

}  // namespace

void Sleep::Wake() {
  const bool slept = std::exchange(asleep_, false);
  if (Leader* role = state_.As<Leader>()) {
    for (auto& [key, replica] : role->replicas.replicas()) {
      if (!replica.asleep) continue;
      replica.Fetched(state_.now);
      replica.CompareWith(state_.now, replica.durable_end());
    }
  } else if (Follower* follower = state_.As<Follower>(); follower != nullptr && slept) {
    state_.leader.Interrupted();
    link_.HeardLeader(*follower);
    follower->session->last_sent = state_.now;
  }
}

Progress* Sleep::VoterOn(NodeId node, Leader& role) {
  const Voter* const voter = state_.voters_in_force().FindById(node);
  return voter == nullptr || node == state_.config.self.id ? nullptr : &role.replicas.ForVoter(voter->key);
}

void Sleep::On(const Message& message) {
  Follower* const follower = state_.As<Follower>();
  if (const auto* vote = std::get_if<VoteRequest>(&message.body)) {
    // The voter that campaigns first can't win against this log.
    if (vote->log_end >= state_.log.end()) return;
    if (follower != nullptr && state_.leader.gone()) return link_.LeaderIsGone();
    if (Unattached* role = state_.As<Unattached>(); role != nullptr && vote->pre_vote && candidacy_.MayLead()) {
      role->election_deadline =
          std::min(role->election_deadline, state_.now + state_.timing.Stagger(absl::ZeroDuration()));
    }
    return;
  }
  const auto* const notice = std::get_if<EpochNotice>(&message.body);
  if (notice == nullptr || notice->epoch <= state_.epoch) return;
  // The peer has left this epoch (AnnounceEpoch). Its answer to the next request has the new one.
  if (Leader* role = state_.As<Leader>()) {
    if (Progress* replica = VoterOn(message.from.id, *role)) Rouse(state_.now, *role, *replica);
  } else if (follower != nullptr && follower->session.has_value() && message.from.id == state_.leader.id()) {
    follower->session->may_sleep = false;
    link_.FetchIfOpen(*follower);
  }
}

void Sleep::PeerConnected(NodeId peer) {
  Leader* const role = state_.As<Leader>();
  Progress* const replica = role == nullptr ? nullptr : VoterOn(peer, *role);
  if (replica == nullptr) return;
  Rouse(state_.now, *role, *replica);
  // A link that is up works both ways, so the deadline that its loss has shortened applies in full again.
  if (replica->hears()) replica->last_contact = state_.now;
}

bool Sleep::PeerDisconnected(NodeId peer) {
  if (Leader* role = state_.As<Leader>()) {
    Progress* const replica = VoterOn(peer, *role);
    if (replica == nullptr) return false;
    replica->may_sleep = replica->asleep = false;
    // M-09: the timeout is long for the sake of busy links. A leader that is known to be cut off resigns sooner.
    const Instant counts_until = state_.now + state_.timing.Resend();
    replica->last_contact =
        std::min(replica->last_contact.value_or(role->since), counts_until + -state_.timing.CheckQuorum());
    replica->gone_at = std::min(replica->gone_at, counts_until);
    role->quorum_deadline = std::min(role->quorum_deadline, counts_until);
    return false;
  }
  Follower* const role = state_.As<Follower>();
  if (role == nullptr || peer != state_.leader.id() || !candidacy_.MayLead() || state_.IsFirstToCampaign())
    return false;
  state_.leader.IsGone();
  role->fetch_deadline = std::min(role->fetch_deadline, state_.now + state_.timing.Deference());
  return true;
}

void Sleep::Settle() {
  if (state_.epoch != epoch_) AnnounceEpoch();
  if (committed_.is_unsaved()) history_.CheckLater();
  Leader* const leader = state_.As<Leader>();
  const Follower* const follower = state_.As<Follower>();
  if (leader != nullptr || follower != nullptr) leader_ = state_.leader.id();
  if (state_.leader.deposed() || state_.As<Resigned>() != nullptr) leader_ = kNoNode;
  const bool is_settled = leader != nullptr ? SettleFollowers(*leader) : follower != nullptr && MaySleep(*follower);
  asleep_ = is_settled && state_.high_watermark == state_.log.end_offset() && !state_.disk_wait.since().has_value() &&
            !reads_.round_runs() && !state_.stored.blank;
}

// A peer that can't reach the new epoch's leader would otherwise sleep on in the old epoch.
void Sleep::AnnounceEpoch() {
  epoch_ = state_.epoch;
  const NodeId old_leader = std::exchange(leader_, kNoNode);
  for (const ReplicaKey& voter : state_.OtherVoters()) {
    const bool may_sleep = old_leader == state_.config.self.id || old_leader == voter.id;
    if (!may_sleep || voter.id == state_.leader.id() || state_.peers.unreachable().contains(voter.id)) continue;
    state_.outbox.Ask(voter, state_.outbox.NewRequestId(), EpochNotice{state_.epoch});
  }
}

// M-174. A voter that is missing on a living host keeps its leader awake, because a BeginEpoch may bring it back.
bool Sleep::IsOnDeadHost(NodeId voter) const {
  return state_.peers.unreachable().contains(voter) && state_.config.is_host_down && state_.config.is_host_down(voter);
}

bool Sleep::SettleFollowers(Leader& role) {
  const VoterSet& voters = state_.voters_in_force();
  size_t sleeping = state_.is_voter() ? 1 : 0;
  size_t down = 0;
  for (auto& [key, replica] : role.replicas.replicas()) {
    const bool is_caught_up = replica.durable_end() == state_.log.end_offset() &&
                              replica.told_high_watermark == state_.high_watermark &&
                              std::max(replica.read_round(), replica.checked_round) >= role.read_round;
    replica.asleep = replica.may_sleep && is_caught_up && replica.open() && replica.hears() && !replica.fenced() &&
                     voters.Contains(key) && !state_.peers.unreachable().contains(key.id);
    if (replica.asleep) ++sleeping;
    if (IsOnDeadHost(key.id) && voters.Contains(key)) ++down;
  }
  return sleeping + down == voters.size() && sleeping > down && !role.change.has_value() &&
         role.relief_at.is_infinite() && role.snapshot_send_at.is_infinite() && role.watermark_pace.due().is_infinite();
}

// An observer stays awake, because its leader monitors no link to it.
bool Sleep::MaySleep(const Follower& role) const {
  if (!role.session.has_value() || !role.session->may_sleep || role.session->reopen_at.has_value()) return false;
  return state_.is_voter() && !state_.leader.gone() && !role.session->said_busy &&
         state_.log.end().epoch == state_.epoch && !joining_.wish().change.has_value() &&
         snapshot_fetch_.ask_at().is_infinite() && candidacy_.last_resort_at().is_infinite();
}

}  // namespace quorate::raft
