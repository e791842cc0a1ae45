// File: multiraft/health/meters.h
//
// Measure a host's queues in its own heartbeats, so that a frozen or starved process doesn't count its pause.
//
// Not thread-safe.
#ifndef QUORATE_MULTIRAFT_HEALTH_METERS_H_
#define QUORATE_MULTIRAFT_HEALTH_METERS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "absl/time/time.h"

namespace quorate::multiraft {

// Times one piece of a queue's work after the other.
class WaitMeter {
 public:
  // `piece` names the one that is unfinished now; 0: none.
  void Beat(uint64_t piece) {
    const bool is_same = std::exchange(piece_, piece) == piece;
    if (piece == 0) {
      *this = {};
    } else if (is_same) {
      ++beats_;
    } else {
      last_beats_ = std::exchange(beats_, 0);
    }
  }
  // The last piece counts too, or a slow queue would look healthy whenever a piece begins.
  [[nodiscard]] int64_t beats() const { return std::max(beats_, last_beats_); }

 private:
  uint64_t piece_ = 0;
  int64_t beats_ = 0;
  int64_t last_beats_ = 0;
};

// The bytes per second that have lately arrived on a link.
class ArrivalMeter {
 public:
  void AddPart(size_t bytes) {
    bytes_ += bytes;
    parts_ += bytes;
  }
  void AddWhole(size_t bytes) { bytes_ += bytes - std::min(bytes, std::exchange(parts_, 0)); }
  void Beat(absl::Duration period) {
    rate_ += (static_cast<double>(std::exchange(bytes_, 0)) - rate_ * absl::ToDoubleSeconds(period)) / kMemorySeconds;
  }
  [[nodiscard]] uint64_t rate() const { return static_cast<uint64_t>(rate_); }

 private:
  static constexpr double kMemorySeconds = 0.4;

  size_t bytes_ = 0;  // since the last heartbeat
  size_t parts_ = 0;  // of the unfinished message
  double rate_ = 0;
};

// The highest recent value of a wait. It fades within seconds.
class PeakMeter {
 public:
  void Beat(absl::Duration period, absl::Duration wait) {
    peak_ = std::max(wait, peak_ * (1 - absl::FDivDuration(period, kMemory)));
  }
  [[nodiscard]] absl::Duration peak() const { return peak_; }

 private:
  static constexpr absl::Duration kMemory = absl::Seconds(2);

  absl::Duration peak_;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_HEALTH_METERS_H_
