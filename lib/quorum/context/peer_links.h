// File: quorum/context/peer_links.h
//
// The engine's side of the transport. It passes incoming messages to the Raft core on the engine's strand (its serial
// executor). It also tracks which peers are connected and which versions they support (quorate/host_version.h).
//
// Any thread may call versions() and the methods inherited from PeerHandler. The other methods run on the strand.
#ifndef QUORATE_QUORUM_CONTEXT_PEER_LINKS_H_
#define QUORATE_QUORUM_CONTEXT_PEER_LINKS_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/lasting_condition.h"
#include "base/recent_problems.h"
#include "quorate/host_version.h"
#include "quorate/transport.h"
#include "quorate/types.h"
#include "quorum/context/engine_context.h"
#include "quorum/context/host_intake.h"
#include "quorum/context/side_link.h"

namespace quorate::quorum {

// Stores two versions that each peer announces when it connects. One is the peer's highest supported level of the
// feature quorate.version. The other is the peer's "host version": the newest format of the application's records that
// the peer can read (quorate/host_version.h).
//
// The cluster may raise quorate.version to a level that all members support. From then on, Introduce() refuses a peer
// that lacks this level. Such a peer would otherwise halt at the first record that it can't read (fault F-P12).
// Introduce() doesn't check host versions, because only the application knows what they mean.
//
// Thread-safe.
class PeerVersions {
 public:
  // The level that this node supports. Set it before the transport starts.
  void set_own(int16_t version) { own_ = version; }
  [[nodiscard]] int16_t own() const { return own_; }
  // Sets the cluster's level. Introduce() refuses a peer that supports only lower levels.
  void Require(int16_t level) { required_.store(level, std::memory_order_relaxed); }
  [[nodiscard]] int16_t required() const { return required_.load(std::memory_order_relaxed); }
  // Sets the quorum's level (level_gate.h). Introduce() checks it only if `refuses_connections` is set.
  void RequireQuorumLevel(int16_t level, bool refuses_connections) {
    quorum_level_.store(level, std::memory_order_relaxed);
    refuses_connections_.store(refuses_connections, std::memory_order_relaxed);
  }
  // Fails if this process has announced less than the quorum's level.
  [[nodiscard]] absl::Status CheckQuorumLevel(NodeId peer, const IncarnationId& process) const;
  // The level of the oldest release that forms a cluster with this one. Set it before the transport starts.
  void set_floor(int16_t version) { floor_ = version; }

  // Records the peer's versions. Fails if the peer is too old to be a member of this cluster.
  absl::Status Introduce(const PeerIntroduction& who);
  // Returns the peer's level of quorate.version, or 0 if the peer hasn't announced it yet.
  [[nodiscard]] int16_t Of(NodeId peer) const;
  [[nodiscard]] int16_t least_announced() const { return least_announced_.load(std::memory_order_relaxed); }
  // Returns the peer's host version, or nullopt if the peer hasn't announced it yet.
  [[nodiscard]] std::optional<int32_t> HostVersionOf(NodeId peer) const;

 private:
  struct Known {
    int16_t quorate = 0;
    int32_t host = 0;
    IncarnationId process = {};
  };

  int16_t own_ = 0;
  int16_t floor_ = 0;
  std::atomic<int16_t> required_{0};
  std::atomic<int16_t> quorum_level_{0};
  std::atomic<bool> refuses_connections_{false};
  std::atomic<int16_t> least_announced_{INT16_MAX};
  mutable std::mutex mutex_;
  absl::flat_hash_map<NodeId, Known> known_;  // guarded by mutex_
};

// The voter or observer with the lowest level of quorate.version.
struct LeastVersion {
  NodeId node = kNoNode;
  int16_t version = 0;
};

class PeerLinks final : public PeerHandler {
 public:
  PeerLinks(EngineContext& context, const SideLink& side) : context_(context), side_(side) {}

  // Applies the peer address changes and sends the messages that `effects` lists.
  void Send(raft::Effects& effects);
  [[nodiscard]] HostVersion FindLowestHostVersion() const;
  // On the leader: has the log note the lowest host version, so that a restart doesn't forget it.
  void AgreeOnHostVersion();
  [[nodiscard]] absl::Status CheckReaders(int32_t host_version) const;
  [[nodiscard]] LeastVersion FindLeastVersion() const;
  [[nodiscard]] bool IsConnected(NodeId peer) const { return connected_.contains(peer); }
  [[nodiscard]] std::vector<HealthProblem> Problems() const { return refusals_.List(context_.Now()); }
  // Why a running peer isn't connected, if that is known.
  [[nodiscard]] std::optional<HealthProblem> RefusalBy(NodeId peer) const;
  // The same for any voter, or for a bootstrap server while no voter is known.
  [[nodiscard]] std::optional<HealthProblem> RefusalByAnyVoter() const;
  PeerVersions& versions() { return versions_; }

 private:
  // These methods implement PeerHandler. The transport calls them on its own threads.
  void OnMessage(Message message) override;
  void OnPeerMessagePart(const PeerMessagePart& part) override;
  void OnPeerDisconnected(NodeId peer) override;
  void OnPeerConnected(NodeId peer) override;
  void OnPeerRefused(NodeId peer, const absl::Status& why) override;
  absl::Status OnIntroduction(const PeerIntroduction& who) override;

  bool Admits(const Message& message);
  void ReportRefusal(NodeId peer, const absl::Status& why);
  void LogPeer(absl::string_view event, NodeId peer, absl::string_view lasts) const;

  EngineContext& context_;
  const SideLink& side_;
  HostIntake intake_{context_};

  std::set<NodeId> connected_;  // peers that we have a connection to
  std::map<NodeId, LastingCondition> lost_peers_;
  std::map<NodeId, absl::Status> refusing_peers_;
  LastingCondition refused_peers_;
  RecentProblems refusals_;
  PeerVersions versions_;  // thread-safe
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_PEER_LINKS_H_
