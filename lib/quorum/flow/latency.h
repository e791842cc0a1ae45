// File: quorum/flow/latency.h
//
// Splits the time that calls take into that of their way, and their wait in queues, as TCP Vegas does. A further call
// beside those under way saves a round trip if the way is long. If the queues are, it only adds to them.
//
// It has no clock. Not thread-safe.
#ifndef QUORATE_QUORUM_FLOW_LATENCY_H_
#define QUORATE_QUORUM_FLOW_LATENCY_H_

#include <algorithm>
#include <array>

#include "absl/time/time.h"

namespace quorate::quorum {

class Latency {
 public:
  void Note(absl::Duration took) {
    least_ = std::min(least_, took);
    last_ = {last_[1], took};
  }

  [[nodiscard]] absl::Duration least() const { return least_; }  // infinite before the first call
  // Of the quicker of the last two calls, so that one stall doesn't count.
  [[nodiscard]] absl::Duration queueing() const {
    return std::max(std::min(last_[0], last_[1]) - least_, absl::ZeroDuration());
  }

 private:
  absl::Duration least_ = absl::InfiniteDuration();
  std::array<absl::Duration, 2> last_ = {};
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_FLOW_LATENCY_H_
