// File: controller/bounds.h
//
// The bound on what one request of a user may change at once: beyond it, the answer is Kafka's.
#ifndef QUORATE_CONTROLLER_BOUNDS_H_
#define QUORATE_CONTROLLER_BOUNDS_H_

#include <cstddef>
#include <optional>

#include "absl/status/status.h"
#include "controller/errors.h"
#include "quorate/status.h"

namespace quorate::controller {

// More than limits::kRecordsPerOperationMax records.
inline absl::Status TooManyRecords() {
  return MakeKafkaError(kPolicyViolation, "Unable to perform excessively large batch operation.");
}

// Bounds the size of one decision. A decision is made, encoded and replayed in one turn of Raft's strand, and a leader
// whose turn outlasts its followers' timeout loses its leadership. So work that may affect more partitions than fit
// into a slice is split into several decisions, with other events in between:
//
//   * a broker is unfenced, fenced or removed: partition_sweeper.h;
//   * a request with a long list: it is decided up to some element, and resubmitted from there (Portion).

// How many partitions may be scanned for each that may be changed: a check costs a hundredth of a change.
inline constexpr size_t kChecksPerRecord = 100;

// The part of a request's list that one decision is about.
struct Portion {
  size_t from = 0;
  std::optional<size_t> next;  // where the rest begins; absent: there is none
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_BOUNDS_H_
