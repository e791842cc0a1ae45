#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include <vector>

#include "http/routes.h"

namespace quorate::http {
namespace {

prometheus::MetricType ToPrometheus(MetricType type) {
  if (type == MetricType::kHistogram) return prometheus::MetricType::Histogram;
  return type == MetricType::kCounter ? prometheus::MetricType::Counter : prometheus::MetricType::Gauge;
}

// Fills in the fields for a counter, a gauge and a histogram alike. This is harmless, because the serializer reads only
// the fields for the metric's actual type.
prometheus::ClientMetric ToPrometheus(const MetricSample& sample) {
  prometheus::ClientMetric metric;
  for (const auto& [name, value] : sample.labels) metric.label.push_back({name, value});
  metric.counter.value = metric.gauge.value = metric.histogram.sample_sum = sample.value;
  metric.histogram.sample_count = sample.count;
  for (const MetricSample::Bucket& bucket : sample.buckets) {
    metric.histogram.bucket.push_back({bucket.count, bucket.upper_bound});
  }
  return metric;
}

}  // namespace

std::string PrometheusText(const Metrics& metrics) {
  std::vector<prometheus::MetricFamily> families;
  for (const MetricFamily& family : metrics) {
    families.push_back({family.name, family.help, ToPrometheus(family.type), {}});
    for (const MetricSample& sample : family.samples) families.back().metric.push_back(ToPrometheus(sample));
  }
  return prometheus::TextSerializer().Serialize(families);
}

}  // namespace quorate::http
