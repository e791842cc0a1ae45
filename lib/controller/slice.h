// File: controller/slice.h
//
// Bounds the size of one decision. A decision is made, encoded and replayed in one turn of Raft's strand, and a leader
// whose turn outlasts its followers' timeout loses its leadership. So work that may affect more partitions than fit
// into a slice is split into several decisions, with other events in between:
//
//   * a broker is unfenced, fenced or removed: partition_sweeper.h;
//   * a request with a long list: it is decided up to some element, and resubmitted from there (Portion).
//
// Constants and values.
#ifndef QUORATE_CONTROLLER_SLICE_H_
#define QUORATE_CONTROLLER_SLICE_H_

#include <cstddef>
#include <optional>

namespace quorate::controller {

// How many partitions may be scanned for each that may be changed: a check costs a hundredth of a change.
inline constexpr size_t kLooksPerRecord = 100;

// The part of a request's list that one decision is about.
struct Portion {
  size_t from = 0;
  std::optional<size_t> next;  // where the rest begins; absent: there is none
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_SLICE_H_
