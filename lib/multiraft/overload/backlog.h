// File: multiraft/overload/backlog.h
//
// Measures a host's *backlog*: the time that it needs for all its unapplied records. Only hosts of release 1.0 use the
// figure. They read it from the pulse, and pause for a peer that is a little slower.
//
// Pure, and not thread-safe.
#ifndef QUORATE_MULTIRAFT_OVERLOAD_BACKLOG_H_
#define QUORATE_MULTIRAFT_OVERLOAD_BACKLOG_H_

#include <algorithm>
#include <cstdint>

#include "absl/time/time.h"

namespace quorate::multiraft {

class BacklogMeter {
 public:
  explicit BacklogMeter(absl::Duration beat) : beat_(beat) {}

  // `applied` counts the records since the last heartbeat. With `has_queue`, state machines wait for a thread.
  absl::Duration Beat(int64_t unapplied, int64_t applied, bool has_queue) {
    since_queue_ = has_queue ? absl::ZeroDuration() : since_queue_ + beat_;
    if (unapplied <= 0) return absl::ZeroDuration();
    // The last groups of a queue leave threads idle, and their pace would overstate the backlog.
    if (has_queue || since_queue_ >= 2 * kMemory) {
      const double kept = absl::FDivDuration(kMemory, kMemory + beat_);
      applied_ = std::max(applied_ * kept + static_cast<double>(applied), kAppliedMin);
      applying_ = applying_ * kept + beat_;
    }
    return applying_ * (static_cast<double>(unapplied) / applied_);
  }

 private:
  static constexpr absl::Duration kMemory = absl::Seconds(1);
  static constexpr double kAppliedMin = 0.01;  // the backlog of a host that hangs stays finite

  const absl::Duration beat_;
  absl::Duration since_queue_ = absl::InfiniteDuration();
  // Two fading sums, whose ratio is the pace.
  double applied_ = kAppliedMin;
  absl::Duration applying_;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_OVERLOAD_BACKLOG_H_
