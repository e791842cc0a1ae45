// File: broker/replicas/expiry_clock.h
//
// The time by which records, producers, offsets and transactional ids expire. A deletion can't be undone, so a broker
// doesn't trust its wall clock further than the median of the reachable nodes' clocks. PeerPolls supplies those clocks.
// Between two polls they advance with the monotonic clock, so a jump of this broker's wall clock is noticed at once.
//
// Thread-safe.
#ifndef QUORATE_BROKER_REPLICAS_EXPIRY_CLOCK_H_
#define QUORATE_BROKER_REPLICAS_EXPIRY_CLOCK_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <vector>

#include "absl/time/time.h"
#include "quorate/environment.h"

namespace quorate::broker {

class ExpiryClock {
 public:
  static constexpr int64_t kPaused = 0;  // no timestamp is older, so nothing expires
  static constexpr int64_t kAheadMaxMs = 3'600'000;

  // A wall clock's origin is what it showed when this process's monotonic clock was zero.
  static int64_t OriginOf(int64_t wall_ms, Instant now) { return wall_ms - absl::ToInt64Milliseconds(now - Instant()); }

  // Pauses expiry until the next call of SetOthers.
  void AwaitOthers() { origin_ = kUnknown; }
  [[nodiscard]] bool awaits_others() const { return origin_ == kUnknown; }

  // Takes the origins of the other nodes' clocks. Without any, this broker's clock decides alone.
  void SetOthers(std::vector<int64_t> origins) {
    // The median matters only if this broker's clock is above it. It is then this element, or the lower of the two
    // middle clocks.
    std::ranges::sort(origins);
    origin_ = origins.empty() ? kAlone : origins[origins.size() / 2];
    // Likewise for a clock below the median, with the higher of the two middle clocks.
    stamp_origin_ = origins.empty() ? kUnknown : origins[(origins.size() - 1) / 2];
  }

  // Returns how far `wall_ms` is ahead of the median; 0 if it isn't, or if there is no median.
  [[nodiscard]] int64_t AheadMs(int64_t wall_ms, Instant now) const {
    const int64_t origin = origin_;
    return origin == kAlone || origin == kUnknown ? 0 : std::max<int64_t>(OriginOf(wall_ms, now) - origin, 0);
  }

  // Returns the earlier of `wall_ms` and the median, or kPaused.
  [[nodiscard]] int64_t Limit(int64_t wall_ms, Instant now) const {
    if (awaits_others()) return kPaused;
    const int64_t ahead_ms = AheadMs(wall_ms, now);
    return ahead_ms > kAheadMaxMs ? kPaused : wall_ms - ahead_ms;
  }

  // Returns the time to store with something that expires: `wall_ms`, or the median if that is much later. A stamp
  // that is too early would expire it as soon as a right clock looks at it.
  [[nodiscard]] int64_t Stamp(int64_t wall_ms, Instant now) const {
    const int64_t origin = stamp_origin_;
    const int64_t behind_ms = origin == kUnknown ? 0 : origin - OriginOf(wall_ms, now);
    return behind_ms > kAheadMaxMs ? wall_ms + behind_ms : wall_ms;
  }

 private:
  static constexpr int64_t kAlone = INT64_MAX;
  static constexpr int64_t kUnknown = INT64_MIN;

  std::atomic<int64_t> origin_{kAlone};
  std::atomic<int64_t> stamp_origin_{kUnknown};
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_EXPIRY_CLOCK_H_
