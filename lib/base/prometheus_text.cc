// Prometheus's text format, version 0.0.4.
#include <cmath>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "quorate/metrics.h"

namespace quorate {
namespace {

// Sixteen digits show every integer up to 2^53, and 0.1 as 0.1.
std::string PrometheusNumber(double value) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return value > 0 ? "+Inf" : "-Inf";
  return absl::StrFormat("%.16g", value);
}

absl::string_view PrometheusType(MetricType type) {
  if (type == MetricType::kHistogram) return "histogram";
  return type == MetricType::kCounter ? "counter" : "gauge";
}

void AppendPrometheusLine(absl::string_view name, const MetricLabels& labels, const absl::AlphaNum& value,
                          std::string* out) {
  absl::StrAppend(out, name);
  absl::string_view separator = "{";
  for (const auto& [label, text] : labels) {
    absl::StrAppend(out, separator, label, "=\"",
                    absl::StrReplaceAll(text, {{"\\", "\\\\"}, {"\n", "\\n"}, {"\"", "\\\""}}), "\"");
    separator = ",";
  }
  absl::StrAppend(out, labels.empty() ? " " : "} ", value, "\n");
}

void AppendPrometheusHistogram(const std::string& name, const MetricSample& sample, std::string* out) {
  AppendPrometheusLine(name + "_count", sample.labels, sample.count, out);
  AppendPrometheusLine(name + "_sum", sample.labels, PrometheusNumber(sample.value), out);
  MetricLabels labels = sample.labels;
  std::string& bound = labels.emplace_back("le", "").second;
  for (const MetricSample::Bucket& bucket : sample.buckets) {
    bound = PrometheusNumber(bucket.upper_bound);
    AppendPrometheusLine(name + "_bucket", labels, bucket.count, out);
  }
  if (bound == "+Inf") return;
  bound = "+Inf";
  AppendPrometheusLine(name + "_bucket", labels, sample.count, out);
}

}  // namespace

std::string PrometheusText(const Metrics& metrics) {
  std::string out;
  for (const MetricFamily& family : metrics) {
    if (!family.help.empty()) {
      absl::StrAppend(&out, "# HELP ", family.name, " ",
                      absl::StrReplaceAll(family.help, {{"\\", "\\\\"}, {"\n", "\\n"}}), "\n");
    }
    absl::StrAppend(&out, "# TYPE ", family.name, " ", PrometheusType(family.type), "\n");
    for (const MetricSample& sample : family.samples) {
      if (family.type == MetricType::kHistogram) {
        AppendPrometheusHistogram(family.name, sample, &out);
      } else {
        AppendPrometheusLine(family.name, sample.labels, PrometheusNumber(sample.value), &out);
      }
    }
  }
  return out;
}

}  // namespace quorate
