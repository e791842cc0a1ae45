#include "raft/discovery.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "absl/strings/str_cat.h"

namespace quorate::raft {

void Discovery::BeginSearch(Unattached& role) {
  role.ask_at = state_.now + (IsTold() && state_.log_is_empty() ? state_.timing.Resend() : absl::ZeroDuration());
  leaderless_.emplace(state_.voters_in_force());
  leaderless_->Record(state_.config.self, true);
}

// A freshly started node may learn that a majority of the voters knows no leader. That happens in a new quorum, or
// after all nodes have restarted. The node then campaigns after a short random delay, instead of waiting for the
// election timeout. It starts with a pre-vote, which does no harm if there is a leader after all (M-08).
void Discovery::HeardOfNoLeader(Unattached& role, const ReplicaKey& from) {
  if (!leaderless_.has_value()) return;
  leaderless_->Record(from, true);
  if (!leaderless_->HasMajority() || !candidacy_.MayLead()) return;
  leaderless_.reset();
  const absl::Duration wait = state_.IsFirstToCampaign() ? state_.timing.Stagger(candidacy_.past_rounds().round_trip)
                                                         : state_.timing.Deference();
  role.election_deadline = std::min(role.election_deadline, state_.now + wait);
}

void Discovery::PeerConnected(Unattached& role) {
  if (!IsTold() || !state_.log_is_empty()) Discover(role);
}

// Every epoch of a quorum with one voter is that voter's own. Among several, a deposed leader answers like this too.
std::string Discovery::DescribeObstacle() const {
  const Unattached* const role = state_.As<Unattached>();
  if (role == nullptr || !role->older_leader.has_value() || state_.voters_in_force().size() != 1) return "";
  return absl::StrCat("the only voter leads epoch ", role->older_leader->value(),
                      ", which this node has left behind, so it was started from an older copy. Put its newer "
                      "directory back, or stop all nodes and run quorate member recover on the best log");
}

void Discovery::Discover(Unattached& role) {
  std::vector<ReplicaKey> targets = state_.OtherVoters();
  // First ask the replica that was the leader when this node last stopped.
  std::stable_partition(targets.begin(), targets.end(), [&](const ReplicaKey& k) { return k.id == leader_hint_; });
  for (const auto& [id, endpoint] : state_.peers.addresses()) {
    if (id < kNoNode && id != kProbePeer) targets.push_back({id, DirectoryId()});
  }
  if (targets.empty()) {
    role.ask_at = Instant::Infinite();
    return;
  }
  ReplicaKey target = targets[role.asked % targets.size()];
  const uint64_t rounds = role.asked / targets.size();
  // Every voter may have a newer disk than this log knows of. The standing keeps other histories out.
  if (rounds > 0 && state_.is_bound()) target.directory = DirectoryId();
  ++role.asked;
  role.ask_at =
      state_.now + std::max(state_.timing.Discovery(rounds),
                            IsTold() && role.asked >= targets.size() ? state_.timing.Resend() : absl::ZeroDuration());
  const uint64_t id = state_.outbox.NewRequestId();
  // This fetch only looks for the leader, and asks for no records. If the target turns out to be the leader, this
  // replica becomes its follower and requests records with a later fetch.
  state_.outbox.Ask(target, id, link_.FetchFrom(id));
}

}  // namespace quorate::raft
