// File: base/metrics.h
//
// Counters and histograms that are cheap enough for hot paths, and a builder that converts them to the types of
// quorate/metrics.h. A module keeps its counters and histograms as members. Their metric names are supplied only when
// the metrics are collected:
//
//   EventCounter aborts_;
//   aborts_.Add();
//   out->Counter("quorate_aborts_total", "Transactions that were aborted.", aborts_);
//
// Recording is thread-safe: it uses relaxed atomic additions and no lock. A builder belongs to one thread.
#ifndef QUORATE_BASE_METRICS_H_
#define QUORATE_BASE_METRICS_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "absl/strings/string_view.h"
#include "quorate/environment.h"
#include "quorate/metrics.h"

namespace quorate {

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

// Collects samples into metric families. Calls with the same metric name add to the same family. A label value may
// contain any bytes, because the builder escapes it.
class MetricsBuilder {
 public:
  template <typename Number>
  void Gauge(absl::string_view name, absl::string_view help, Number value, MetricLabels labels = {}) {
    Add(name, help, MetricType::kGauge, {.value = static_cast<double>(value)}, std::move(labels));
  }
  void Counter(absl::string_view name, absl::string_view help, uint64_t value, MetricLabels labels = {}) {
    Add(name, help, MetricType::kCounter, {.value = static_cast<double>(value)}, std::move(labels));
  }
  void Counter(absl::string_view name, absl::string_view help, const EventCounter& counter, MetricLabels labels = {}) {
    Counter(name, help, counter.value(), std::move(labels));
  }
  void Histogram(absl::string_view name, absl::string_view help, const LatencyHistogram& histogram,
                 MetricLabels labels = {}) {
    Add(name, help, MetricType::kHistogram, histogram.Sample(), std::move(labels));
  }

  Metrics Take() { return std::move(metrics_); }

 private:
  void Add(absl::string_view name, absl::string_view help, MetricType type, MetricSample sample, MetricLabels labels);

  Metrics metrics_;
};

}  // namespace quorate

#endif  // QUORATE_BASE_METRICS_H_
