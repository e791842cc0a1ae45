// File: quorate/metrics.h
//
// A node's metrics as plain values, for an application that has a monitoring system of its own. The metrics follow the
// naming conventions and the data model of Prometheus. docs/manual/metrics.md lists them.
//
//   const quorate::Metrics metrics = node->CollectMetrics();
//   const quorate::MetricSample* fenced = quorate::FindSample(metrics, "quorate_brokers", {{"state", "fenced"}});
// These types only hold data; any thread may use them.
#ifndef QUORATE_METRICS_H_
#define QUORATE_METRICS_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorate/language.h"

namespace quorate {

enum class MetricType : uint8_t { kCounter, kGauge, kHistogram };

// Pairs of label name and value. The values are printable UTF-8.
using MetricLabels = std::vector<std::pair<std::string, std::string>>;

struct MetricSample {
  struct Bucket {
    double upper_bound = 0;
    uint64_t count = 0;  // the number of observations <= upper_bound, so it includes the lower buckets
  };
  MetricLabels labels = {};
  double value = 0;                  // for a histogram, the sum of its observations
  uint64_t count = 0;                // a histogram's number of observations, including those above the last bound
  std::vector<Bucket> buckets = {};  // a histogram's buckets, ascending
};

struct MetricFamily {
  std::string name = {};
  std::string help = {};
  MetricType type = MetricType::kGauge;
  std::vector<MetricSample> samples = {};
};

using Metrics = std::vector<MetricFamily>;

// Returns the first sample of family `name` that has all of `labels`, or null.
const MetricSample* FindSample(const Metrics& metrics, absl::string_view name, const MetricLabels& labels = {});

// Renders `metrics` in Prometheus's text format, as a node's /metrics does. Serve it as "text/plain; version=0.0.4".
// Label values and help texts are escaped. Names must be valid, and no two families may share one.
std::string PrometheusText(const Metrics& metrics);

}  // namespace quorate

#endif  // QUORATE_METRICS_H_
