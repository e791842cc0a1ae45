// File: http/routes.h
//
// The paths of a node's HTTP listener: /, /status.json, /metrics, /health/live and /health/ready.
//
// Thread-safe if the sources are.
#ifndef QUORATE_HTTP_ROUTES_H_
#define QUORATE_HTTP_ROUTES_H_

#include <functional>

#include "absl/status/status.h"
#include "http/protocol.h"
#include "http/snapshot.h"

namespace quorate::http {

struct Sources {
  // These two must not block.
  std::function<absl::Status()> live = {};
  std::function<absl::Status()> ready = {};
  std::function<Snapshot()> snapshot = {};
};

Response Route(const Sources& sources, const Request& request);

}  // namespace quorate::http

#endif  // QUORATE_HTTP_ROUTES_H_
