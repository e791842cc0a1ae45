// File: base/metrics_builder.h
//
// Collects a node's metrics into the types of quorate/metrics.h. A collector passes a metric's name, its value, and the
// values of its labels. The metric's row in metric_rows.h has everything else:
//
//   out->Gauge("quorate_group_lag_records", lag, group.id, topic);
//
// A builder belongs to one thread.
#ifndef QUORATE_BASE_METRICS_BUILDER_H_
#define QUORATE_BASE_METRICS_BUILDER_H_

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <utility>

#include "absl/strings/string_view.h"
#include "base/metric_rows.h"
#include "base/metrics.h"
#include "quorate/metrics.h"

namespace quorate {

// Has no definition. The compiler's error names this function if a collector disagrees with the rows.
void NoMetricRowHasThisNameTypeAndLabelCount();

// Finds a metric's row at compile time, so that no metric can be missing from the manual.
template <MetricType kType, size_t kLabels>
struct MetricName {
  consteval MetricName(const char* name) {  // NOLINT(google-explicit-constructor): collectors pass a literal
    for (const MetricRow& row : kMetricRows) {
      if (row.name == name && row.type == kType && row.label_count() == kLabels) return;
      ++index;
    }
    NoMetricRowHasThisNameTypeAndLabelCount();
  }

  size_t index = 0;  // in kMetricRows
};

// Calls with the same name add to the same family. A label's value may contain any bytes, because the builder escapes
// it.
class MetricsBuilder {
 public:
  template <typename Number, typename... Labels>
  void Gauge(MetricName<MetricType::kGauge, sizeof...(Labels)> name, Number value, const Labels&... labels) {
    Add(name.index, {.value = static_cast<double>(value)}, {labels...});
  }
  template <typename... Labels>
  void Counter(MetricName<MetricType::kCounter, sizeof...(Labels)> name, uint64_t value, const Labels&... labels) {
    Add(name.index, {.value = static_cast<double>(value)}, {labels...});
  }
  template <typename... Labels>
  void Counter(MetricName<MetricType::kCounter, sizeof...(Labels)> name, const EventCounter& counter,
               const Labels&... labels) {
    Add(name.index, {.value = static_cast<double>(counter.value())}, {labels...});
  }
  template <typename... Labels>
  void Histogram(MetricName<MetricType::kHistogram, sizeof...(Labels)> name, const LatencyHistogram& histogram,
                 const Labels&... labels) {
    Add(name.index, histogram.Sample(), {labels...});
  }

  Metrics Take() { return std::move(metrics_); }

 private:
  void Add(size_t index, MetricSample sample, std::initializer_list<absl::string_view> labels);

  Metrics metrics_;
};

}  // namespace quorate

#endif  // QUORATE_BASE_METRICS_BUILDER_H_
