#include "raft/cluster_network.h"

#include <algorithm>

#include "absl/time/time.h"
#include "base/voter_check.h"

namespace quorate::raft {

void ClusterNetwork::Move(int id) {
  nodes_.at(id).former_addresses.push_back(nodes_.at(id).address);
  nodes_.at(id).address.port = static_cast<uint16_t>(20'000 + ++moves_);
  nodes_.at(id).config.advertised_endpoints = {nodes_.at(id).address};
}

int ClusterNetwork::NodeAt(const Endpoint& endpoint) const {
  for (const auto& n : nodes_.all()) {
    if (SameAddress(n->address, endpoint)) return n->id;
    const auto& former = n->former_addresses;
    if (keep_former_addresses_ && std::find(former.begin(), former.end(), endpoint) != former.end()) return n->id;
  }
  return 0;
}

void ClusterNetwork::OnPeer(DrivenCore& driven, const PeerAddress& peer) {
  ClusterNode& n = nodes_.at(driven.id);
  const bool moved = n.peers.erase(peer.id) > 0;
  if (!peer.endpoint.has_value()) return;
  n.peers[peer.id] = *peer.endpoint;
  if (moved) {
    nodes_.At(nodes_.now(), [this, from = n.id, life = n.life, id = peer.id] {
      nodes_.OnNode(from, life, [this, id](ClusterNode& target) { target.core->PeerDisconnected(nodes_.now(), id); });
    });
  }
  ConnectLater(n, peer.id, *peer.endpoint);
}

void ClusterNetwork::ConnectLater(ClusterNode& n, NodeId peer, const Endpoint& endpoint) {
  nodes_.At(nodes_.now() + nodes_.options().delay_min, [this, from = n.id, life = n.life, peer, endpoint] {
    const int to = NodeAt(endpoint);
    if (to == 0 || to == from || nodes_.at(to).core == nullptr) return;
    nodes_.OnNode(from, life, [=, this](ClusterNode& target) {
      const auto wanted = target.peers.find(peer);
      if (wanted != target.peers.end() && wanted->second == endpoint) target.core->PeerConnected(nodes_.now(), peer);
    });
  });
}

void ClusterNetwork::Isolate(int id) {
  for (const auto& other : nodes_.all()) {
    CutLink(id, other->id);
    CutLink(other->id, id);
  }
}

void ClusterNetwork::Disconnect(int from, int to) {
  const uint64_t life = nodes_.at(from).life;
  nodes_.At(nodes_.now() + nodes_.options().delay_min, [this, from, to, life] {
    nodes_.OnNode(from, life, [this, to](ClusterNode& n) { n.core->PeerDisconnected(nodes_.now(), NodeId(to)); });
  });
}

void ClusterNetwork::Connect(int from, int to) {
  const uint64_t life = nodes_.at(from).life;
  const uint64_t peer_life = nodes_.at(to).life;
  nodes_.At(nodes_.now() + nodes_.options().delay_min, [this, from, to, life, peer_life] {
    if (nodes_.at(to).life != peer_life) return;
    nodes_.OnNode(from, life, [this, to](ClusterNode& n) { n.core->PeerConnected(nodes_.now(), NodeId(to)); });
  });
}

void ClusterNetwork::OnSend(DrivenCore& n, const Message& message) {
  int to = message.to.id.value();
  if (!message.IsResponse()) {
    // A request is sent to an address, which a different node may have taken over. That node drops the request (F-N10).
    const auto peer = n.peers.find(message.to.id);
    to = peer == n.peers.end() ? 0 : NodeAt(peer->second);
    if (message.to.id >= NodeId(0) && message.to.id != NodeId(to)) return;
  }
  if (to < 1 || to > static_cast<int>(nodes_.all().size())) return;
  if (cut_.count({n.id, to}) > 0 || nodes_.random().Below(1000) < static_cast<uint64_t>(nodes_.options().drop_permille))
    return NoteLoss(n.id, to);
  const int copies = nodes_.random().Below(1000) < static_cast<uint64_t>(nodes_.options().duplicate_permille) ? 2 : 1;
  if (searches_overtake_ && n.core->role() == ReplicaRole::kUnattached) searches_.insert({n.id, message.request_id});
  const Instant sent = Transmit(n.id, to, message) + latencies_[{n.id, to}];
  for (int i = 0; i < copies; ++i) {
    const auto spread =
        static_cast<uint64_t>(absl::ToInt64Nanoseconds(nodes_.options().delay_max - nodes_.options().delay_min));
    const absl::Duration delay = nodes_.options().delay_min + absl::Nanoseconds(nodes_.random().Below(spread + 1));
    nodes_.At(sent + (i == 0 ? delay : delay * 20), [this, to, message] { Deliver(to, message); });
  }
}

Instant ClusterNetwork::Transmit(int from, int to, const Message& message) {
  const auto found = slow_.find({from, to});
  if (found == slow_.end() || searches_.contains({to, message.request_id})) return nodes_.now();
  if (reports_parts_ && !message.IsResponse()) return nodes_.now();
  size_t bytes = 100;  // the header
  if (const auto* push = std::get_if<FetchResponse>(&message.body)) {
    for (const Batch& batch : push->batches) bytes += batch.size();
  } else if (const auto* chunk = std::get_if<SnapshotResponse>(&message.body)) {
    bytes += chunk->data.size();
  }
  SlowLink& link = found->second;
  const Instant begins = std::max(link.free_at, nodes_.now());
  for (size_t sent = kPartBytes; reports_parts_ && sent < bytes; sent += kPartBytes) {
    SendPart(from, to, message.from_incarnation, begins + absl::Seconds(sent) / link.bytes_per_second);
  }
  link.free_at = begins + absl::Seconds(bytes) / link.bytes_per_second;
  return link.free_at;
}

void ClusterNetwork::SendPart(int from, int to, IncarnationId process, Instant sent) {
  nodes_.At(sent + latencies_[{from, to}], [=, this] {
    if (cut_.contains({from, to})) return;
    nodes_.OnNode(to, nodes_.at(to).life, [=, this](ClusterNode& n) {
      n.core->ReceiveResponsePart(nodes_.now(), NodeId(from), process, kPartBytes);
    });
  });
}

void ClusterNetwork::Deliver(int to, const Message& message) {
  // Messages in the network survive a restart of either end (F-N08).
  nodes_.OnNode(to, nodes_.at(to).life, [this, message](ClusterNode& n) { n.core->Receive(nodes_.now(), message); });
}

void ClusterNetwork::MonitorLinks() {
  constexpr int kSilentBeatsMax = 5;
  nodes_.At(nodes_.now() + nodes_.options().timeouts.silence_min / kSilentBeatsMax, [this] { MonitorLinks(); });
  for (const auto& n : nodes_.all()) {
    if (n->core == nullptr || n->paused) continue;
    for (const auto& [peer, endpoint] : n->peers) {
      const int to = peer.value();
      if (to < 1 || to > static_cast<int>(nodes_.all().size())) continue;
      const bool works = NodeAt(endpoint) == to && nodes_.at(to).core != nullptr && !nodes_.at(to).paused &&
                         !nodes_.at(to).halt.has_value() && !cut_.contains({n->id, to}) && !cut_.contains({to, n->id});
      int& silent = silent_beats_[{n->id, to}];
      if (works) {
        const bool has_lost = lossy_.erase({n->id, to}) > 0;
        if (std::exchange(silent, 0) >= kSilentBeatsMax || has_lost) Connect(n->id, to);
      } else if (++silent == kSilentBeatsMax) {
        Disconnect(n->id, to);
      }
    }
  }
}

void ClusterNetwork::OnStart(int id) {
  for (const auto& other : nodes_.all()) {
    if (other->id == id || other->core == nullptr) continue;
    for (const auto& [peer, endpoint] : other->peers) {
      if (NodeAt(endpoint) == id) ConnectLater(*other, peer, endpoint);
    }
  }
}

}  // namespace quorate::raft
