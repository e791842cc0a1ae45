// File: quorum/flow/throttle.h
//
// Limits a leader's state machine to a share of its time (M-74). A replica that is as fast as a saturated leader would
// otherwise never gain on it. The throttle counts work that is done, so it needs no estimate of any cost.
//
// Pure, and not thread-safe.
#ifndef QUORATE_QUORUM_FLOW_THROTTLE_H_
#define QUORATE_QUORUM_FLOW_THROTTLE_H_

#include <algorithm>

#include "absl/time/time.h"
#include "quorate/environment.h"

namespace quorate::quorum {

// An equally fast replica then needs four times its lag to catch up.
inline constexpr double kThrottledShare = 0.75;
// While no majority is caught up although it works, the first share hasn't been enough.
inline constexpr double kLeastShare = 1 - kThrottledShare;
// A replica within this time of its leader is caught up.
inline constexpr absl::Duration kCaughtUpLag = absl::Seconds(1);
// A leader checks this often whether an awaited replica gains, and what a minimal batch costs.
inline constexpr absl::Duration kReviewPeriod = absl::Seconds(10);

class Throttle {
 public:
  // The work has just ended. Idle time before it counts as a pause, so a light load is never held. One long record
  // holds the others for a second at most.
  void Charge(Instant now, absl::Duration work, double share = kThrottledShare) {
    const Instant idle_from = std::max(until_, now + -(work + kCaughtUpLag * (1 - kThrottledShare)));
    until_ = std::min(idle_from + work / share, now + kCaughtUpLag);
  }
  // Nothing may be appended before this.
  [[nodiscard]] Instant until() const { return until_; }

 private:
  Instant until_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_FLOW_THROTTLE_H_
