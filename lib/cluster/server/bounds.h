// File: cluster/server/bounds.h
//
// Applies base/request_bounds.h to Kafka's protocol. Every request passes through here before its access rule and its
// handler, so a new API is bounded without further code. An API that needs more says so in its
// ServeOptions (cluster/server/api_table.h).
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_SERVER_BOUNDS_H_
#define QUORATE_CLUSTER_SERVER_BOUNDS_H_

#include <cstdint>
#include <tuple>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/memory_budget.h"
#include "quorate/types.h"
#include "wire/fields.h"

namespace quorate::kafka {

class Exchange;

// The ways in which an API may differ from the usual bounds.
struct Bounds {
  // Each partition of a coordinator's topic gets a copy of the request, so the request must be much lighter.
  bool is_copied = false;
  // The request waits for those of other clients, and so must not keep the server from reading them.
  bool waits_for_other_clients = false;
  // The handler limits the size of the response itself.
  bool limits_own_response = false;
};

// Returns the largest MessageWeight that a request may have.
uint64_t RequestWeightMax(Bounds bounds, MemoryBudget memory);

// Decodes the exchange's request into `request`. Fails if it is malformed or too heavy; the connection must then close.
absl::Status DecodeWithinBounds(Exchange* exchange, wire::Value request, Bounds bounds = {});

// Returns an error if an encoded response is too large to be queued.
absl::Status CheckResponseSize(Bounds bounds, uint64_t bytes);

// A batch's topic, by id or name, and partition. A marker has its producer id too.
using BatchTarget = std::tuple<Uuid, absl::string_view, int32_t, int64_t>;

// For a request that writes batches. Fails if they are too many. `list` returns their targets, and is called only if
// `batches` is large.
absl::Status CheckBatchCount(uint64_t batches, absl::FunctionRef<std::vector<BatchTarget>()> list);

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_BOUNDS_H_
