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
#include "quorate/environment.h"

namespace quorate::quorum {

class Latency {
 public:
  // The quickest call counts for one or two such periods, or a way that has become longer would pass for a queue.
  static constexpr absl::Duration kPeriod = absl::Seconds(2);

  void Note(Instant began, Instant now) {
    const absl::Duration took = now - began;
    if (const absl::Duration age = now - period_began_; age >= kPeriod) {
      least_ = {age < 2 * kPeriod ? least_[1] : took, took};
      period_began_ = now;
    }
    least_[1] = std::min(least_[1], took);
    last_ = {last_[1], took};
  }

  [[nodiscard]] absl::Duration least() const { return std::min(least_[0], least_[1]); }  // infinite before a call
  // Of the quicker of the last two calls, so that one stall doesn't count.
  [[nodiscard]] absl::Duration queueing() const {
    return std::max(std::min(last_[0], last_[1]) - least(), absl::ZeroDuration());
  }

 private:
  Instant period_began_;
  std::array<absl::Duration, 2> least_ = {absl::InfiniteDuration(), absl::InfiniteDuration()};
  std::array<absl::Duration, 2> last_ = {};
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_FLOW_LATENCY_H_
