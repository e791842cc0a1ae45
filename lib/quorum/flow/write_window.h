// File: quorum/flow/write_window.h
//
// Bounds what a leader has appended and not yet applied, by feedback as in TCP (M-73; docs/internals/overload.md).
//
// Pure, and not thread-safe.
#ifndef QUORATE_QUORUM_FLOW_WRITE_WINDOW_H_
#define QUORATE_QUORUM_FLOW_WRITE_WINDOW_H_

#include <array>
#include <cstdint>

#include "absl/time/time.h"
#include "quorate/environment.h"

namespace quorate::quorum {

// No proposal is held for longer, and no measurement is trusted for longer.
inline constexpr absl::Duration kHoldMax = absl::Seconds(2);

struct WriteLoad {
  int64_t records = 0;
  int64_t bytes = 0;

  friend WriteLoad operator+(WriteLoad a, WriteLoad b) { return {a.records + b.records, a.bytes + b.bytes}; }
  friend WriteLoad operator-(WriteLoad a, WriteLoad b) { return {a.records - b.records, a.bytes - b.bytes}; }
  [[nodiscard]] bool is_positive() const { return records > 0 && bytes > 0; }
};
inline constexpr WriteLoad kInitialWindow = {32, 256 << 10};

// One window counts records, and another bytes.
class WriteWindow {
 public:
  // What the window knew of a batch at its append.
  struct Ticket {
    Instant at = {};
    int64_t ahead = 0;        // all that was unapplied, the batch included
    bool is_minimal = false;  // no smaller window would have made it quicker
    int64_t drained = 0;      // of `ahead`, what was applied before the batch began to wait
  };

  // `has_fixed_cost`: even the smallest batch may be slow, as on a long link or with a database's commit.
  WriteWindow(int64_t initial, bool has_fixed_cost) : initial_(initial), has_fixed_cost_(has_fixed_cost) {}

  [[nodiscard]] int64_t limit() const { return is_probing_ ? 1 : limit_; }
  [[nodiscard]] absl::Duration target() const { return absl::Seconds(TargetSeconds()); }
  // The seconds that a write must have left if `ahead` is unapplied with its `batch`: twice its expected wait.
  [[nodiscard]] double SecondsNeeded(int64_t ahead, int64_t batch = 0) const;

  [[nodiscard]] Ticket OnAppend(Instant now, int64_t before, int64_t batch) const;
  // `waited_ns` is the part of the batch's time that this window's kind of load can lengthen. At most `cost_ns` of that
  // is the batch's own cost, and the rest a wait for other groups.
  void OnFinish(Instant now, const Ticket& ticket, int64_t waited_ns, int64_t cost_ns = INT64_MAX);
  // Call it while nothing is unapplied.
  // `is_contended`: others wait for the same threads, so it starts from the floor.
  void RestartIfIdle(Instant now, bool is_contended = false);

 private:
  // Times are in seconds, because dividing durations takes arithmetic of 128 bits.
  struct Sample {
    double waited = 0;
    double ahead = 1;  // when the wait began
    int64_t drained = 0;
  };

  [[nodiscard]] int64_t floor() const;
  [[nodiscard]] double TargetSeconds() const;

  int64_t initial_;
  bool has_fixed_cost_;
  int64_t limit_ = initial_;
  Instant confirmed_at_;  // when a batch last set the limit
  double fastest_ = 0;
  Instant probe_at_;
  bool is_probing_ = false;
  std::array<Sample, 2> samples_ = {};  // of the last two round trips
  Instant sampled_at_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_FLOW_WRITE_WINDOW_H_
