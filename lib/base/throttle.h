// File: base/throttle.h
//
// Limits a byte rate, as for throttled replication (KIP-73). A broker has one Throttle for the records that it sends as
// a leader, one for those that it fetches as a follower, and one for those that it moves between its directories.
//
// The size of a transfer isn't known in advance, so the caller reports it afterwards, with Charge. The bytes become a
// debt, which shrinks over time at the throttle's rate. The next transfer may begin once the debt is zero. The
// caller passes the rate in each call, so a new rate applies to the existing debt, too.
//
// Thread-safe. The caller supplies the current time.
#ifndef QUORATE_BASE_THROTTLE_H_
#define QUORATE_BASE_THROTTLE_H_

#include <algorithm>
#include <cstdint>

#include "absl/time/time.h"
#include "base/mutex.h"
#include "quorate/environment.h"

namespace quorate {

class Throttle {
 public:
  // An idle throttle builds up credit, up to rate * kBurst bytes (for example, 100 kB at 1 MB/s). A single transfer
  // should not exceed that size.
  static constexpr absl::Duration kBurst = absl::Milliseconds(100);
  // The longest delay that Wait returns. The caller then checks again, because the rate may have changed.
  static constexpr absl::Duration kWaitMax = absl::Seconds(1);

  // Returns how many bytes may be sent in `time` at `rate` bytes per second. The result is at least 1.
  static int64_t BytesIn(absl::Duration time, int64_t rate) {
    return std::max<int64_t>(static_cast<int64_t>(static_cast<double>(rate) * absl::ToDoubleSeconds(time)), 1);
  }

  // Returns zero if a transfer may begin. Otherwise returns how long the caller should wait before it asks again.
  absl::Duration Wait(Instant now, int64_t rate) {
    const MutexLock lock(mutex_);
    Pay(now, rate);
    if (debt_ <= 0) return absl::ZeroDuration();
    return std::clamp(absl::Seconds(debt_ / static_cast<double>(rate)), absl::Milliseconds(1), kWaitMax);
  }
  void Charge(Instant now, int64_t rate, int64_t bytes) {
    const MutexLock lock(mutex_);
    Pay(now, rate);
    debt_ += static_cast<double>(bytes);
  }

 private:
  void Pay(Instant now, int64_t rate) QUORATE_REQUIRES(mutex_) {
    const double paid = static_cast<double>(rate) * absl::ToDoubleSeconds(std::max(now, paid_until_) - paid_until_);
    debt_ = std::max(debt_ - paid, -static_cast<double>(BytesIn(kBurst, rate)));
    paid_until_ = std::max(now, paid_until_);
  }

  Mutex mutex_;
  double debt_ QUORATE_GUARDED_BY(mutex_) = 0;  // in bytes; a negative value is credit
  Instant paid_until_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate

#endif  // QUORATE_BASE_THROTTLE_H_
