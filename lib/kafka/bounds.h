// File: kafka/bounds.h
//
// Applies base/request_bounds.h to Kafka's protocol. Every request passes through here before its access rule and its
// handler, so a new API is bounded without further code. Only an API whose result for one item can be of any size
// needs a case in DropRepeatedItems.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_KAFKA_BOUNDS_H_
#define QUORATE_KAFKA_BOUNDS_H_

#include <cstdint>

#include "absl/status/status.h"
#include "base/memory_budget.h"
#include "wire/api.h"
#include "wire/fields.h"

namespace quorate::kafka {

class Exchange;

// Returns the largest MessageWeight that a request may have.
uint64_t RequestWeightMax(wire::ApiKey key, MemoryBudget memory);

// Decodes the exchange's request into `request`. Fails if it is malformed or too heavy; the connection must then close.
absl::Status DecodeWithinBounds(Exchange* exchange, wire::Value request);

// Returns an error if an encoded response is too large to be queued.
absl::Status CheckResponseSize(wire::ApiKey key, uint64_t bytes);

}  // namespace quorate::kafka

#endif  // QUORATE_KAFKA_BOUNDS_H_
