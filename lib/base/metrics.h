// File: base/metrics.h
//
// Counters and histograms that are cheap enough for hot paths. A module keeps them as members. They get their names
// only when the module's collector passes them to a MetricsBuilder (metrics_builder.h).
//
// Recording is thread-safe: it uses relaxed atomic additions and no lock.
#ifndef QUORATE_BASE_METRICS_H_
#define QUORATE_BASE_METRICS_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "quorate/environment.h"
#include "quorate/metrics.h"

namespace quorate {

class MetricsBuilder;

class EventCounter {
 public:
  void Add(uint64_t amount = 1) { value_.fetch_add(amount, std::memory_order_relaxed); }
  [[nodiscard]] uint64_t value() const { return value_.load(std::memory_order_relaxed); }

 private:
  std::atomic<uint64_t> value_{0};
};

class LatencyHistogram {
 public:
  void Observe(Instant began, Instant ended) {
    const int64_t nanos = ended > began ? ended.nanos() - began.nanos() : 0;
    size_t bucket = 0;
    while (bucket < kBoundsMicros.size() && nanos > kBoundsMicros[bucket] * 1000) ++bucket;
    buckets_[bucket].Add();
    sum_nanos_.Add(static_cast<uint64_t>(nanos));
  }
  // Returns the histogram in seconds. During concurrent updates, the sum may lag behind the buckets.
  [[nodiscard]] MetricSample Sample() const;

 private:
  static constexpr std::array<int64_t, 16> kBoundsMicros = {
      100,    250,     500,     1'000,   2'500,     5'000,     10'000,    25'000,
      50'000, 100'000, 250'000, 500'000, 1'000'000, 2'500'000, 5'000'000, 10'000'000};

  std::array<EventCounter, kBoundsMicros.size() + 1> buckets_;
  EventCounter sum_nanos_;
};

}  // namespace quorate

#endif  // QUORATE_BASE_METRICS_H_
