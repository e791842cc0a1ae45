// File: quorum/peer_links.h
//
// The engine's side of the transport: it brings messages onto the strand, and knows which peers are connected and which
// versions they have (quorate/host_version.h).
//
// Threads: PeerHandler's functions and versions() on any; the others on the strand.
#ifndef QUORATE_QUORUM_PEER_LINKS_H_
#define QUORATE_QUORUM_PEER_LINKS_H_

#include <cstdint>
#include <map>
#include <set>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/lasting.h"
#include "quorate/host_version.h"
#include "quorum/engine_context.h"
#include "quorum/peer_versions.h"

namespace quorate::quorum {

// The voter or observer with the lowest level of quorate.version.
struct LeastVersion {
  NodeId node = kNoNode;
  int16_t version = 0;
};

class PeerLinks final : public PeerHandler {
 public:
  explicit PeerLinks(EngineContext& context) : context_(context) {}

  // Carries out the address changes and the messages among these effects.
  void Send(raft::Effects& effects);
  [[nodiscard]] HostVersion FindLowestHostVersion() const;
  [[nodiscard]] absl::Status CheckReaders(int32_t host_version) const;
  [[nodiscard]] LeastVersion FindLeastVersion() const;
  [[nodiscard]] bool IsConnected(NodeId peer) const { return connected_.contains(peer); }
  PeerVersions& versions() { return versions_; }

 private:
  // PeerHandler, on transport threads.
  void OnMessage(Message message) override;
  void OnPeerDisconnected(NodeId peer) override;
  void OnPeerConnected(NodeId peer) override;
  absl::Status OnPeerIntroduced(const ReplicaKey& peer, int16_t quorate_version) override {
    return versions_.Introduce({peer, {}, quorate_version, 0, ""});
  }
  absl::Status OnIntroduction(const PeerIntroduction& who) override { return versions_.Introduce(who); }

  void LogPeer(absl::string_view event, NodeId peer, absl::string_view lasts) const;

  EngineContext& context_;

  std::set<NodeId> connected_;  // peers that we have a connection to
  std::map<NodeId, LastingCondition> lost_peers_;
  PeerVersions versions_;  // [any]
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_PEER_LINKS_H_
