#include "multiraft/leader_search.h"

#include <algorithm>
#include <memory>
#include <vector>

#include "base/send_scope.h"

namespace quorate::multiraft {
namespace {

// An ordinary election ends sooner, and needs no search.
constexpr absl::Duration kSearchPause = absl::Seconds(2);
constexpr size_t kSearchesPerRound = 256;

}  // namespace

void LeaderSearch::Round(Instant now) {
  due_ = ports_.leaderless == 0 ? Instant::Infinite() : std::min(due_, now + kSearchPause);
  if (now < due_) return;
  due_ = now + kSearchPause;
  const std::vector<PeerHostStatus> peers = ports_.links->Describe();
  const std::vector<std::shared_ptr<GroupPort>> groups = ports_.All();
  const SendScope one_bundle;
  for (size_t left = groups.size(), searches = 0; left > 0 && searches < kSearchesPerRound; --left) {
    GroupPort& group = *groups[next_++ % groups.size()];
    if (!group.seeks_leader()) continue;
    ++searches;
    for (const PeerHostStatus& peer : peers) group.Search(peer.id);
  }
}

}  // namespace quorate::multiraft
