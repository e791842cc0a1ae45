#include "base/metrics.h"

#include <algorithm>

namespace quorate {

MetricSample LatencyHistogram::Sample() const {
  MetricSample sample;
  for (size_t i = 0; i < kBoundsMicros.size(); ++i) {
    sample.count += buckets_[i].value();
    sample.buckets.push_back({static_cast<double>(kBoundsMicros[i]) / 1e6, sample.count});
  }
  sample.count += buckets_.back().value();
  sample.value = static_cast<double>(sum_nanos_.value()) / 1e9;
  return sample;
}

const MetricSample* FindSample(const Metrics& metrics, absl::string_view name, const MetricLabels& labels) {
  for (const MetricFamily& family : metrics) {
    if (family.name != name) continue;
    for (const MetricSample& sample : family.samples) {
      const auto has = [&sample](const auto& label) {
        return std::find(sample.labels.begin(), sample.labels.end(), label) != sample.labels.end();
      };
      if (std::all_of(labels.begin(), labels.end(), has)) return &sample;
    }
  }
  return nullptr;
}

}  // namespace quorate
