// File: cluster/partition/adaptive_timeout.h
//
// A failure-detection timeout that adapts to recent latencies. The timeout is the lower bound plus twice the highest
// recent latency, capped at the upper bound. The remembered latency is halved every five seconds. A busy cluster
// therefore gets a long timeout, and a calm cluster fails over quickly.
// Only one thread at a time may use each object.
#ifndef QUORATE_CLUSTER_PARTITION_ADAPTIVE_TIMEOUT_H_
#define QUORATE_CLUSTER_PARTITION_ADAPTIVE_TIMEOUT_H_

#include <algorithm>
#include <cstdint>

#include "absl/time/time.h"
#include "quorate/environment.h"

namespace quorate::partition {

// The bounds of the timeout: how long a peer may be silent before it is suspected to have failed.
struct SilenceBounds {
  absl::Duration min = absl::InfiniteDuration();  // if infinite, only Kafka's timeouts apply
  absl::Duration max = absl::InfiniteDuration();  // caps the timeout, even if `min` is larger

  [[nodiscard]] bool enabled() const { return min != absl::InfiniteDuration(); }
  // Failure detectors measure time by counting their periodic checks, not by reading the clock. If the detector's own
  // process is paused, the whole pause counts as one check interval. The detector therefore doesn't mistake its own
  // pause for a failure of its peers.
  [[nodiscard]] absl::Duration check_interval() const {
    return std::clamp(std::min(min, max) / 4, absl::Milliseconds(10), absl::Milliseconds(250));
  }
};

class AdaptiveTimeout {
 public:
  void Observe(Instant now, absl::Duration latency) {
    if (latency < Peak(now)) return;
    peak_ = latency;
    peak_at_ = now;
  }

  [[nodiscard]] absl::Duration Get(Instant now, const SilenceBounds& bounds) const {
    return std::min(bounds.min + 2 * Peak(now), bounds.max);
  }

 private:
  static constexpr absl::Duration kHalfLife = absl::Seconds(5);

  [[nodiscard]] absl::Duration Peak(Instant now) const {
    if (now - peak_at_ < kHalfLife) return peak_;
    return peak_ / (int64_t{1} << std::min<int64_t>((now - peak_at_) / kHalfLife, 32));
  }

  absl::Duration peak_;
  Instant peak_at_;
};

}  // namespace quorate::partition

#endif  // QUORATE_CLUSTER_PARTITION_ADAPTIVE_TIMEOUT_H_
