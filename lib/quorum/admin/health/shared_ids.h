// File: quorum/admin/health/shared_ids.h
//
// Lets the leader report two running processes that use one node id. Each has a directory of its own, and both follow
// the log. Nothing fails while the first one runs, but the empty one takes its place at its next restart.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_ADMIN_HEALTH_SHARED_IDS_H_
#define QUORATE_QUORUM_ADMIN_HEALTH_SHARED_IDS_H_

#include <map>
#include <utility>

#include "quorum/context/engine_context.h"

namespace quorate::quorum {

class SharedIds {
 public:
  explicit SharedIds(EngineContext& context) : context_(context) {}

  void OnTime(Instant now);

 private:
  using Pair = std::pair<ReplicaKey, ReplicaKey>;

  EngineContext& context_;
  Instant next_check_;
  std::map<Pair, Instant> seen_together_;  // since when both have counted as running
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_HEALTH_SHARED_IDS_H_
