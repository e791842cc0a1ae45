#include "base/metrics.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/utf8.h"

namespace quorate {
namespace {

// Makes a label value printable and limits its length, because Prometheus refuses a whole scrape if one label isn't
// UTF-8. If the value had to change, a checksum of the original is appended, so that different values stay different.
std::string LabelValue(const std::string& text) {
  constexpr size_t kLabelBytesMax = 255;
  std::string readable = ReadableText(absl::string_view(text).substr(0, kLabelBytesMax));
  if (readable != text) absl::StrAppend(&readable, "#", absl::Hex(Crc32c(text), absl::kZeroPad8));
  return readable;
}

}  // namespace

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

void MetricsBuilder::Add(absl::string_view name, absl::string_view help, MetricType type, MetricSample sample,
                         MetricLabels labels) {
  for (auto& [label, value] : labels) value = LabelValue(value);
  sample.labels = std::move(labels);
  const auto known =
      std::find_if(metrics_.rbegin(), metrics_.rend(), [name](const MetricFamily& each) { return each.name == name; });
  MetricFamily& family = known != metrics_.rend()
                             ? *known
                             : metrics_.emplace_back(MetricFamily{std::string(name), std::string(help), type});
  family.samples.push_back(std::move(sample));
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
