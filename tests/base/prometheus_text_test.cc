#include <limits>

#include "quorate/metrics.h"
#include "support/catch.h"

namespace quorate {
namespace {

TEST_CASE("PrometheusText writes each kind of metric, and escapes texts", "[metrics]") {
  constexpr double kInfinite = std::numeric_limits<double>::infinity();
  const Metrics metrics = {
      {"c_total", "a\\b\n\"c\"", MetricType::kCounter, {{.labels = {{"a", "\\\n\""}, {"b", ""}}, .value = 1e15}}},
      {"g", "", MetricType::kGauge, {{.value = -0.1}, {.value = -kInfinite}, {.value = kInfinite - kInfinite}}},
      {"h",
       "times",
       MetricType::kHistogram,
       {{.labels = {{"a", "x"}}, .value = 1.5, .count = 3, .buckets = {{0.00025, 1}, {10, 2}}},
        {.count = 1, .buckets = {{kInfinite, 1}}}}}};
  const std::string expected = R"(# HELP c_total a\\b\n"c"
# TYPE c_total counter
c_total{a="\\\n\"",b=""} 1000000000000000
# TYPE g gauge
g -0.1
g -Inf
g NaN
# HELP h times
# TYPE h histogram
h_count{a="x"} 3
h_sum{a="x"} 1.5
h_bucket{a="x",le="0.00025"} 1
h_bucket{a="x",le="10"} 2
h_bucket{a="x",le="+Inf"} 3
h_count 1
h_sum 0
h_bucket{le="+Inf"} 1
)";
  CHECK(PrometheusText(metrics) == expected);
  CHECK(PrometheusText({}).empty());
}

}  // namespace
}  // namespace quorate
