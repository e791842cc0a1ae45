#include "raft/joining.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate::raft {

const Voter* Joining::ListedSelf() const {
  for (const Voter& voter : state_.config.initial_voters) {
    if (voter.key.id == state_.config.self.id) return &voter;
  }
  return nullptr;
}

// A host marks no disk as replaced, and takes only the replicas that a group has invited.
bool Joining::IsClosedTo(NodeId node) const {
  const VoterSet& voters = state_.voters_in_force();
  return voters.notes().is_closed && !state_.config.links_are_monitored && !voters.KeepsSeatFor(node);
}

// M-50. A retired member still lists itself, and on an empty disk nothing else tells it from a member that lost its
// disk.
bool Joining::MayClaim(const Voter& listed) const {
  const ReplicaKey& self = state_.config.self;
  if (!listed.key.Matches(self)) return false;
  if (state_.voters_in_force().notes().is_closed && state_.voters_in_force().KeepsSeatFor(self.id)) return true;
  const bool has_heard = heard_.epoch == state_.epoch;
  if (inherits_seat_ || (has_heard && heard_.list == LeadersList::kSame)) return true;
  // A host's groups move, so their lists mean nothing after the founding.
  const bool needs_listing = !state_.config.links_are_monitored && !state_.config.auto_join;
  if (needs_listing && (!has_heard || heard_.list == LeadersList::kOther)) return false;
  // Without a list to go by, it is enough that an earlier disk of this node has voted.
  const VoterSet& voters = state_.voters_in_force();
  return listed.key.directory.is_zero() &&
         (voters.FindById(self.id) != nullptr || std::ranges::count(voters.removed(), self.id, &ReplicaKey::id) > 0);
}

std::optional<VoterChange> Joining::WishedChange() const {
  const VoterSet& voters = state_.voters_in_force();
  if (!state_.config.may_vote || voters.empty()) return std::nullopt;
  if (state_.config.links_are_monitored && state_.log_is_empty()) return std::nullopt;  // see CoreState::founders
  VoterChange wish;
  wish.automatic = true;
  wish.voter = Voter{state_.config.self, state_.config.advertised_endpoints, state_.config.kraft_version_min,
                     state_.config.kraft_version_max};
  if (const Voter* own = voters.Find(state_.config.self)) {
    wish.kind = VoterChange::Kind::kUpdate;
    if (wish.voter.endpoints.empty()) wish.voter.endpoints = own->endpoints;
    return wish.voter == *own ? std::nullopt : std::make_optional(std::move(wish));
  }
  if (IsClosedTo(state_.config.self.id)) return std::nullopt;
  const Voter* const listed = ListedSelf();
  const Voter* const seat = listed != nullptr && MayClaim(*listed) ? listed : nullptr;
  // The configured address is the one that the others are known to reach. Without a listener name it isn't accepted.
  if (seat != nullptr && !seat->endpoints.empty() &&
      (wish.voter.endpoints.empty() || !seat->endpoints.front().listener.empty())) {
    wish.voter.endpoints = seat->endpoints;
  }
  if ((!state_.config.auto_join && seat == nullptr) || wish.voter.endpoints.empty()) return std::nullopt;
  if (voters.KeepsOut(state_.config.self)) return std::nullopt;
  if (const Voter* other = voters.FindById(state_.config.self.id)) {
    // M-37: our id votes from another directory, which is gone, or we would not be here.
    wish.kind = VoterChange::Kind::kRemove;
    wish.voter = *other;
    return wish;
  }
  wish.kind = VoterChange::Kind::kAdd;
  return wish;
}

void Joining::NoteLeader(const Standing& standing, Offset high_watermark) {
  if (heard_.epoch != state_.epoch) {
    heard_ = {.epoch = state_.epoch};
    heard_.list = standing.initial_voters == state_.initial_voters_digest ? LeadersList::kSame : LeadersList::kOther;
    state_.peers.Recheck();
  }
  if (heard_.committed <= Offset(0)) heard_.committed = high_watermark;
  if (high_watermark > Offset(0))
    committed_at_start_ = std::min(committed_at_start_.value_or(high_watermark), high_watermark);
  // A replica that catches up passes through voter sets that have ended long ago.
  if (inherits_seat_ || heard_.committed <= Offset(0) || state_.high_watermark < heard_.committed) return;
  const Voter* const holder = state_.voters_in_force().FindById(state_.config.self.id);
  // Between the removal of its lost disk and its own addition, only the note says whose the seat is. A host's seat may
  // have gone to another host.
  inherits_seat_ = holder != nullptr ? !holder->key.Matches(state_.config.self)
                                     : !state_.config.links_are_monitored &&
                                           state_.voters_in_force().KeepsSeatFor(state_.config.self.id);
  if (inherits_seat_) state_.peers.Recheck();
}

// The records that this replica has missed may have given its seat to another directory.
bool Joining::IsCatchingUp() const {
  if (state_.As<Follower>() == nullptr) return false;
  // The first response may be a large one. A host doesn't await it, or each of its groups would log that at each start.
  if (!committed_at_start_.has_value()) return !state_.config.links_are_monitored;
  return state_.log.end_offset() < *committed_at_start_;
}

Seat Joining::seat() const {
  const ReplicaKey& self = state_.config.self;
  if (!state_.config.may_vote) return Seat::kSettled;
  if (state_.is_voter()) {
    if (IsCatchingUp()) return Seat::kAwaited;
    const VoterSet* before = state_.log.voters_before(state_.high_watermark);
    return before != nullptr && !before->Contains(self) ? Seat::kAwaited : Seat::kSettled;
  }
  const VoterSet& voters = state_.voters_in_force();
  const bool is_listed = ListedSelf() != nullptr;
  if (voters.KeepsOut(self)) return is_listed && !state_.config.links_are_monitored ? Seat::kRemoved : Seat::kSettled;
  return is_listed || state_.config.auto_join || voters.FindById(self.id) != nullptr ? Seat::kAwaited : Seat::kSettled;
}

std::string Joining::DescribeWait() const {
  if (state_.is_voter() && IsCatchingUp()) return "is catching up with what was committed while it was down";
  if (state_.is_voter() || wish_.change.has_value()) return "doesn't vote yet: it has asked the leader to add it";
  if (state_.config.links_are_monitored)
    return "isn't in the voter set, so it only observes";  // its host has the remedy
  if (const Voter* lost = state_.voters_in_force().FindById(state_.config.self.id)) {
    return absl::StrCat("doesn't vote, because the voter set has its other directory ", lost->key.directory.ToString(),
                        ": set the same members again (quorate member set, or SetMembers)");
  }
  if (IsClosedTo(state_.config.self.id)) {
    return "isn't among the members that were set, so it only observes: add it (quorate member set, or SetMembers), or "
           "stop it if it is retired";
  }
  if (seat() == Seat::kRemoved) {
    return absl::StrCat("is configured as a voter, but its directory ", state_.config.self.directory.ToString(),
                        " was removed from the voter set, so it only observes: add it (quorate member set, or "
                        "AddVoter), or stop it if it is retired");
  }
  return "is configured as a voter, but isn't in the voter set, so it only observes: add it (quorate member set, "
         "or AddVoter), or restart the voters with the same list if they have a static one, or stop it if it is "
         "retired";
}

void Joining::UpdateWish() {
  std::optional<VoterChange> change = WishedChange();
  if (change == wish_.change) return;
  state_.effects.history_changed = true;  // DescribeWait depends on the wish
  // The timeouts of monitored links are long, and a host with a new disk has a wish in every group.
  const absl::Duration wait = state_.config.links_are_monitored ? state_.timing.RetryBackoff() : state_.timing.Resend();
  const Instant ask_at = change.has_value() ? state_.now + wait : Instant::Infinite();
  wish_ = Wish{.change = std::move(change), .ask_at = ask_at};
}

void Joining::SendWish() {
  if (wish_.request_id == 0) wish_.request_id = state_.outbox.NewRequestId();
  wish_.ask_at = state_.now + (state_.config.links_are_monitored ? state_.timing.Resend() : state_.timing.WishPeriod());
  state_.AskLeader(wish_.request_id, VoterChangeRequest{.epoch = state_.epoch, .change = *wish_.change});
}

void Joining::On(const Message& message, const VoterChangeResponse& response) {
  const bool ours = state_.As<Follower>() != nullptr && message.from.id == state_.leader.id() &&
                    message.request_id == wish_.request_id;
  if (!ours || !roles_.AcceptAnswer(message, response.epoch, response.leader)) return;
  // Granted: the record says so, and with it the wish is gone. Refused: that may change, but not this moment.
  wish_.request_id = 0;
}

}  // namespace quorate::raft
