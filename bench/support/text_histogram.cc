#include "support/text_histogram.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace quorate::bench {
namespace {

constexpr size_t kLongestBar = 40;
constexpr double kBinsOfDecade[] = {1, 1.2, 1.5, 2, 2.5, 3, 4, 5, 6, 8};

// Bin 0 has everything below 0.1 ms.
double LowerBoundOfBin(size_t bin) {
  if (bin == 0) return 0;
  const size_t decade = (bin - 1) / std::size(kBinsOfDecade);
  return kBinsOfDecade[(bin - 1) % std::size(kBinsOfDecade)] * std::pow(10.0, static_cast<double>(decade)) / 10;
}

std::string BarsOf(const std::vector<double>& milliseconds) {
  std::map<size_t, size_t> counts;
  size_t most = 0;
  for (const double time : milliseconds) {
    if (!std::isfinite(time)) continue;
    size_t bin = 0;
    while (LowerBoundOfBin(bin + 1) <= time) ++bin;
    most = std::max(most, ++counts[bin]);
  }
  std::string text;
  size_t next_bin = 0;
  for (const auto& [bin, count] : counts) {
    if (!text.empty() && bin != next_bin) absl::StrAppend(&text, "       ...\n");
    next_bin = bin + 1;
    const std::string bar((count * kLongestBar + most - 1) / most, '#');
    absl::StrAppendFormat(&text, "  %5g - %5g  %s %d\n", LowerBoundOfBin(bin), LowerBoundOfBin(next_bin), bar, count);
  }
  return text;
}

}  // namespace

std::string TextHistograms(const std::vector<Samples>& distributions) {
  std::string text;
  for (const Samples& samples : distributions) absl::StrAppend(&text, samples.name, "\n", BarsOf(samples.milliseconds));
  return text;
}

}  // namespace quorate::bench
