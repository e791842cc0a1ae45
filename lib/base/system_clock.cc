#include <chrono>
#include <ctime>

#include "quorate/system.h"

namespace quorate {
namespace {

class MonotonicClock final : public Clock {
 public:
  // The timers of Asio and of condition variables go by this clock. On macOS, clock_gettime's monotonic clock differs.
  Instant Now() override {
    return Instant::FromNanos(std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count());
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
