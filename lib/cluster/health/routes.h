// File: cluster/health/routes.h
//
// The paths of a node's HTTP listener: /, /status.json, /metrics, and the checks below /health/.
//
// Route is thread-safe if the callbacks in Sources are thread-safe.
#ifndef QUORATE_CLUSTER_HEALTH_ROUTES_H_
#define QUORATE_CLUSTER_HEALTH_ROUTES_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "cluster/health/snapshot.h"
#include "net/http/listener.h"
#include "quorate/metrics.h"

namespace quorate::http {

enum class SyncScope : uint8_t { kCluster, kNode };

struct Sources {
  // `live` and `ready` must not block.
  std::function<absl::Status()> live = {};
  std::function<absl::Status()> ready = {};
  std::function<absl::Status(SyncScope)> in_sync = {};
  std::function<Snapshot()> snapshot = {};
  std::function<Metrics()> metrics = {};
};

Response Route(const Sources& sources, const Request& request);

// ---- Status JSON ----------------------------------------------------------------------------------------------------
//
// Builds the JSON that the status page shows. The JSON's size is bounded, however large the cluster is. Topics and
// partitions with problems are listed first, and the user can find omitted topics with a filter.
//
// The functions keep no state, so any thread may call them.

// Lists only the topics and groups whose names contain `filter`. If `opened` names a topic, the JSON also lists that
// topic's partitions.
std::string StatusJson(const Snapshot& snapshot, absl::string_view filter, absl::string_view opened);

}  // namespace quorate::http

#endif  // QUORATE_CLUSTER_HEALTH_ROUTES_H_
