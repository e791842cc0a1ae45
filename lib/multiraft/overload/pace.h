// File: multiraft/overload/pace.h
//
// Slows the time of a host's Raft cores down while the host lags.
//
// A timeout that expires in a long queue causes more messages, and thousands of groups then never catch up. So the
// cores' time passes only as fast as keeps the host's lag, as they see it, within a few heartbeats. The deadlines of
// the application's calls stay real.
//
// One thread calls Beat. The other methods are thread-safe.
#ifndef QUORATE_MULTIRAFT_OVERLOAD_PACE_H_
#define QUORATE_MULTIRAFT_OVERLOAD_PACE_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/time/time.h"
#include "quorate/environment.h"

namespace quorate::multiraft {

class Pace {
 public:
  explicit Pace(absl::Duration beat) : beat_(beat) {}

  // `lag` is how many heartbeats a message or a task has to wait. A late heartbeat counts as one on time.
  void Beat(Instant now, int64_t lag) {
    const absl::Duration passed = now - std::exchange(last_, now).value_or(now);
    const double rate = std::clamp(absl::FDivDuration(kToleratedLag, lag * beat_), kSlowestRate, 1.0);
    rate_.store(rate, std::memory_order_relaxed);
    lost_nanos_.fetch_add(absl::ToInt64Nanoseconds(passed - std::min(passed, beat_) * rate), std::memory_order_relaxed);
  }
  [[nodiscard]] absl::Duration lost() const { return absl::Nanoseconds(lost_nanos_.load(std::memory_order_relaxed)); }
  [[nodiscard]] bool is_slow() const { return rate_.load(std::memory_order_relaxed) < 1; }
  // When to look at a core's deadline. Thousands of looks that come too early would keep the lag up.
  [[nodiscard]] Instant Stretch(Instant now, Instant deadline) const {
    const double rate = rate_.load(std::memory_order_relaxed);
    if (rate == 1 || deadline.is_infinite() || deadline <= now) return deadline;
    return deadline + std::min((deadline - now) * (1 / rate - 1), kStretchMax);
  }

 private:
  static constexpr absl::Duration kToleratedLag = absl::Milliseconds(300);
  static constexpr absl::Duration kStretchMax = absl::Seconds(2);  // the lag may end meanwhile
  static constexpr double kSlowestRate = 1.0 / 32;

  const absl::Duration beat_;
  std::optional<Instant> last_;
  std::atomic<int64_t> lost_nanos_{0};
  std::atomic<double> rate_{1};
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_OVERLOAD_PACE_H_
