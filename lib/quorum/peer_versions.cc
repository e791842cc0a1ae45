#include "quorum/peer_versions.h"

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::quorum {

absl::Status PeerVersions::Introduce(const PeerIntroduction& who) {
  const NodeId peer = who.peer.id;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    // If the table is full, a new peer counts as supporting no new version.
    if (known_.size() < limits::kVotersMax + limits::kObserversMax || known_.contains(peer)) {
      known_[peer] = {who.quorate_version, who.host_version};
    }
  }
  const int16_t required = required_.load(std::memory_order_relaxed);
  if (who.quorate_version >= required) return absl::OkStatus();
  return MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied,
                   absl::StrCat("node ", peer.value(), " knows quorate.version up to ", who.quorate_version,
                                ", and this cluster is at level ", required, ": start it with a newer release"));
}

int16_t PeerVersions::Of(NodeId peer) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto it = known_.find(peer);
  return it == known_.end() ? int16_t{0} : it->second.quorate;
}

std::optional<int32_t> PeerVersions::HostVersionOf(NodeId peer) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto it = known_.find(peer);
  if (it == known_.end()) return std::nullopt;
  return it->second.host;
}

}  // namespace quorate::quorum
