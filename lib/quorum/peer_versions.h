// File: quorum/peer_versions.h
//
// The versions that each peer can read, from its introduction: the level of the feature quorate.version, and the
// version of the application's own records (quorate/host_version.h).
//
// A level of quorate.version may be raised when all members support it. From then on a member that doesn't is refused,
// because it would halt at the first record that it can't read (fault F-P12). Host versions are only stored; the
// application gives them their meaning.
//
// Thread-safe.
#ifndef QUORATE_QUORUM_PEER_VERSIONS_H_
#define QUORATE_QUORUM_PEER_VERSIONS_H_

#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "quorate/transport.h"
#include "quorate/types.h"

namespace quorate::quorum {

class PeerVersions {
 public:
  // The level that this node supports. Set it before the transport starts.
  void set_own(int16_t version) { own_ = version; }
  [[nodiscard]] int16_t own() const { return own_; }
  // The cluster is at this level.
  void Require(int16_t level) { required_.store(level, std::memory_order_relaxed); }
  [[nodiscard]] int16_t required() const { return required_.load(std::memory_order_relaxed); }

  // Records the peer's versions. An error means that it can no longer be a member of this cluster.
  absl::Status Introduce(const PeerIntroduction& who);
  // 0 for a peer that hasn't introduced itself yet.
  [[nodiscard]] int16_t Of(NodeId peer) const;
  // nullopt for a peer that hasn't introduced itself yet.
  [[nodiscard]] std::optional<int32_t> HostVersionOf(NodeId peer) const;

 private:
  struct Known {
    int16_t quorate = 0;
    int32_t host = 0;
  };

  int16_t own_ = 0;
  std::atomic<int16_t> required_{0};
  mutable std::mutex mutex_;
  absl::flat_hash_map<NodeId, Known> known_;  // guarded by mutex_
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_PEER_VERSIONS_H_
