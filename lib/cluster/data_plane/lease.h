// File: cluster/data_plane/lease.h
//
// The arithmetic of leases. A lease lasts from the *sending* of a read barrier whose metadata still name this owner.
// The end of its term commits after that barrier was sent, and the term expires only once a node has seen its end for
// a whole lease. So leases don't overlap, unless one clock runs more than a tenth faster than another.
#ifndef QUORATE_CLUSTER_DATA_PLANE_LEASE_H_
#define QUORATE_CLUSTER_DATA_PLANE_LEASE_H_

#include <algorithm>
#include <atomic>
#include <cstdint>

#include "absl/time/time.h"
#include "quorate/environment.h"

namespace quorate::shards {

inline constexpr int kRenewalsPerLease = 5;

inline absl::Duration WaitForPredecessor(absl::Duration lease) { return lease + lease / 10; }

// One moment on both clocks. The monotonic clock stands still while the machine is suspended, and the wall clock
// doesn't.
struct Moment {
  int64_t monotonic = 0;
  int64_t wall = 0;

  static Moment Of(Clock& clock) { return {clock.Now().nanos(), absl::ToUnixNanos(clock.WallNow())}; }
  static constexpr Moment Never() { return {INT64_MIN, INT64_MIN}; }
  static constexpr Moment Always() { return {INT64_MAX, INT64_MAX}; }
  static Moment Earlier(Moment a, Moment b) { return {std::min(a.monotonic, b.monotonic), std::min(a.wall, b.wall)}; }

  // Whether less than `span` has passed on each clock.
  [[nodiscard]] bool IsWithin(absl::Duration span, Clock& clock) const {
    return clock.Now() - Instant::FromNanos(monotonic) < span && clock.WallNow() - absl::FromUnixNanos(wall) < span;
  }
};

// Lock-free. A reader may mix two moments, which is safe because each clock is checked by itself.
class SharedMoment {
 public:
  explicit SharedMoment(Moment first) : monotonic_(first.monotonic), wall_(first.wall) {}

  [[nodiscard]] Moment Load() const { return {monotonic_.load(), wall_.load()}; }
  void Store(Moment moment) {
    monotonic_ = moment.monotonic;
    wall_ = moment.wall;
  }

 private:
  std::atomic<int64_t> monotonic_;
  std::atomic<int64_t> wall_;
};

}  // namespace quorate::shards

#endif  // QUORATE_CLUSTER_DATA_PLANE_LEASE_H_
