#include <ctime>

#include "quorate/system.h"

namespace quorate {
namespace {

class MonotonicClock final : public Clock {
 public:
  Instant Now() override {
    timespec now{};
    clock_gettime(CLOCK_MONOTONIC, &now);
    return Instant::FromNanos(int64_t{now.tv_sec} * 1'000'000'000 + now.tv_nsec);
  }
  // absl::Now sometimes takes a lock, and Shard::HoldsLease promises none.
  absl::Time WallNow() override {
    timespec now{};
    clock_gettime(CLOCK_REALTIME, &now);
    return absl::TimeFromTimespec(now);
  }
};

}  // namespace

Clock* SystemClock() {
  static auto* const clock = new MonotonicClock;  // never destroyed, since threads may run during the exit
  return clock;
}

}  // namespace quorate
