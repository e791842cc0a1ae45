#include "base/metrics_builder.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/crc32c.h"
#include "base/utf8.h"

namespace quorate {
namespace {

// Makes a label value printable and limits its length, because Prometheus refuses a whole scrape if one label isn't
// UTF-8. If the value had to change, a checksum of the original is appended, so that different values stay different.
std::string LabelValue(absl::string_view text) {
  constexpr size_t kLabelBytesMax = 255;
  std::string readable = ReadableText(text.substr(0, kLabelBytesMax));
  if (readable != text) absl::StrAppend(&readable, "#", absl::Hex(Crc32c(text), absl::kZeroPad8));
  return readable;
}

}  // namespace

void MetricsBuilder::Add(size_t index, MetricSample sample, std::initializer_list<absl::string_view> labels) {
  const MetricRow& row = kMetricRows[index];
  const std::vector<absl::string_view> names = absl::StrSplit(row.labels, ", ");
  for (const absl::string_view value : labels)
    sample.labels.emplace_back(names[sample.labels.size()], LabelValue(value));
  const auto known =
      std::find_if(metrics_.rbegin(), metrics_.rend(), [&](const MetricFamily& each) { return each.name == row.name; });
  MetricFamily& family =
      known != metrics_.rend()
          ? *known
          : metrics_.emplace_back(MetricFamily{std::string(row.name), std::string(row.help), row.type});
  family.samples.push_back(std::move(sample));
}

}  // namespace quorate
