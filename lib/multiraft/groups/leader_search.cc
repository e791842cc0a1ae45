#include "multiraft/groups/leader_search.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <vector>

#include "base/send_scope.h"

namespace quorate::multiraft {
namespace {

// An ordinary election ends sooner, and needs no search.
constexpr absl::Duration kSearchPause = absl::Seconds(2);
constexpr size_t kSearchesPerRound = 256;

// Only a committed seat that names this very directory counts. A replica that is joining has none to lose.
void CheckSeat(GroupPort& group) {
  const std::optional<QuorumDescription> own = group.Describe();
  if (!own.has_value() || own->role != ReplicaRole::kFollower) return;
  const auto seats = own->committed_voters.has_value()
                         ? std::ranges::count(*own->committed_voters, own->self, &Voter::key)
                         : std::ranges::count(own->voters, own->self, &ReplicaStatus::key);
  if (seats > 0) group.SendNote(own->leader, EnvelopeKind::kSeatCheck, *own);
}

}  // namespace

// The leader of the asker's epoch has the record that seated it, so a committed set without it is a later one. A
// replica whose seat another disk of its host has taken must read that in the log, because its host then takes the seat
// back.
bool HasLostSeat(const QuorumDescription& own, NodeId asker, const ReplicaNote& note) {
  return own.role == ReplicaRole::kLeader && own.epoch == note.epoch && !own.history.is_zero() &&
         own.history == note.history && !own.committed_voters.has_value() &&
         std::ranges::none_of(own.voters, [asker](const ReplicaStatus& voter) { return voter.key.id == asker; });
}

void LeaderSearch::Round(Instant now, bool is_full) {
  due_ = ports_.leaderless == 0 && !is_full ? Instant::Infinite() : std::min(due_, now + kSearchPause);
  if (now < due_) return;
  due_ = now + kSearchPause;
  const std::vector<PeerHostStatus> peers = ports_.links->Describe();
  const std::vector<std::shared_ptr<GroupPort>> groups = ports_.All();
  const SendScope one_bundle;
  for (size_t left = groups.size(), searches = 0; left > 0 && searches < kSearchesPerRound; --left) {
    GroupPort& group = *groups[next_++ % groups.size()];
    if (group.seeks_leader()) {
      ++searches;
      for (const PeerHostStatus& peer : peers) group.Search(peer.id);
    } else if (is_full && !group.leads() && !group.asleep()) {
      ++searches;
      CheckSeat(group);
    }
  }
}

}  // namespace quorate::multiraft
