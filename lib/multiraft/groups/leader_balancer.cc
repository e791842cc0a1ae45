#include "multiraft/groups/leader_balancer.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "quorum/engine.h"

namespace quorate::multiraft {
namespace {

constexpr int64_t kTransfersPerRound = 256;  // for each peer
constexpr int64_t kToleratedPart = 16;       // a difference of a sixteenth isn't worth the transfers
constexpr int kRestingRoundsMax = 32;

}  // namespace

void LeaderBalancer::Round(absl::Duration oldest_work) {
  if (std::exchange(links_version_, ports_.links->version()) != ports_.links->version()) rest_ = resting_for_ = 0;
  if (resting_for_-- > 0 || ports_.draining || ports_.yields) return;
  std::vector<PeerHostStatus> peers = ports_.links->Describe();
  std::ranges::stable_sort(peers, {}, &PeerHostStatus::leaders);
  std::vector<std::shared_ptr<GroupPort>> groups;
  int64_t own = ports_.leaders;
  bool is_futile = false;
  for (const PeerHostStatus& peer : peers) {
    const int64_t difference = own - peer.leaders;
    if (!peer.up || peer.draining || difference < 2 || difference <= own / kToleratedPart) continue;
    if (peer.sick || peer.recovering || Sickness::IsMuchLonger(peer.oldest_work, oldest_work)) continue;
    if (groups.empty()) groups = ports_.All();
    const int64_t goal = own - std::clamp<int64_t>(difference / 3, 1, kTransfersPerRound);
    const int64_t before = own;
    for (size_t left = groups.size(); left > 0 && own > goal; --left) {
      GroupPort& group = *groups[next_++ % groups.size()];
      if (group.leads() && !group.is_preferred() && !ports_.moving.contains(group.group()))
        group.WithEngine([&](quorum::Engine& engine) { own -= engine.OfferLeadership(peer.id) ? 1 : 0; });
    }
    is_futile |= own == before;
  }
  rest_ = is_futile ? std::min(2 * rest_ + 1, kRestingRoundsMax) : 0;
  resting_for_ = rest_;
}

void LeaderBalancer::HandOverAll() {
  if (ports_.leaders == 0) return;
  const std::vector<PeerHostStatus> peers = ports_.links->Describe();
  for (const std::shared_ptr<GroupPort>& group : ports_.All()) HandOver(*group, peers);
}

void LeaderBalancer::Bypass(const std::vector<NodeId>& hosts) {
  if (hosts.empty() || ports_.leaders == 0) return;
  std::vector<PeerHostStatus> peers = ports_.links->Describe();
  // A recovering host may have a congested link too, and would hand the groups back.
  std::erase_if(peers,
                [&](const PeerHostStatus& peer) { return peer.recovering || std::ranges::count(hosts, peer.id) > 0; });
  for (const std::shared_ptr<GroupPort>& group : ports_.All()) {
    if (std::ranges::any_of(hosts, [&](NodeId host) { return group->has_peer(host); })) HandOver(*group, peers);
  }
}

void LeaderBalancer::HandOver(GroupPort& group, const std::vector<PeerHostStatus>& peers) {
  bool is_offered = !group.leads();
  for (size_t left = peers.size(); left > 0 && !is_offered; --left) {
    const PeerHostStatus& peer = peers[next_++ % peers.size()];
    if (peer.up && !peer.draining && !peer.sick)
      group.WithEngine([&](quorum::Engine& engine) { is_offered = engine.OfferLeadership(peer.id); });
  }
}

}  // namespace quorate::multiraft
