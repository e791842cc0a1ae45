// File: base/backoff.h
//
// Exponential backoff: the delay before each retry is twice the one before, up to a maximum.
//
//   Backoff backoff(absl::Milliseconds(10), absl::Seconds(1));
//   executor->PostAt(now + backoff.Next(), retry);   // after a failure
//   backoff.Reset();                                 // after a success
//
// A Backoff only computes delays; the caller does the waiting. It is copyable, and not thread-safe.
#ifndef QUORATE_BASE_BACKOFF_H_
#define QUORATE_BASE_BACKOFF_H_

#include <algorithm>

#include "absl/time/time.h"

namespace quorate {

class Backoff {
 public:
  Backoff(absl::Duration first, absl::Duration max) : first_(std::min(first, max)), max_(max), next_(first_) {}

  // Counts a failure, and returns the delay before the next attempt.
  absl::Duration Next() {
    const absl::Duration delay = next_;
    next_ = std::min(2 * next_, max_);
    return delay;
  }
  void Reset() { next_ = first_; }

 private:
  absl::Duration first_;
  absl::Duration max_;
  absl::Duration next_;
};

// The same delays, for a caller that counts the failures itself. Returns `first` if `failures` is 0.
inline absl::Duration ExponentialBackoff(absl::Duration first, absl::Duration max, int failures) {
  absl::Duration delay = first;
  for (; failures > 0 && delay < max; --failures) delay *= 2;
  return std::min(delay, max);
}

}  // namespace quorate

#endif  // QUORATE_BASE_BACKOFF_H_
