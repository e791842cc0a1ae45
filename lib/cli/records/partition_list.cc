#include "cli/records/partition_list.h"

#include <limits>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cli/common/context.h"
#include "quorate/status.h"

namespace quorate::cli {

namespace {

bool ParseId(absl::string_view text, int32_t* id) { return absl::SimpleAtoi(text, id) && *id >= 0; }

}  // namespace

absl::StatusOr<std::vector<PartitionRange>> ParseTopicPartitions(const std::string& text, const std::string& option) {
  std::vector<PartitionRange> ranges;
  for (absl::string_view part : absl::StrSplit(text, ',')) {
    part = absl::StripAsciiWhitespace(part);
    if (part.empty()) continue;
    PartitionRange range;
    const size_t colon = part.find(':');
    range.topics = std::string(part.substr(0, colon));
    const absl::string_view which = colon == absl::string_view::npos ? "" : part.substr(colon + 1);
    const size_t dash = which.find('-');
    bool good = true;
    if (which.empty()) {
      // all of them
    } else if (dash == absl::string_view::npos) {
      good = ParseId(which, &range.first) && range.first < std::numeric_limits<int32_t>::max();
      if (good) range.end = range.first + 1;
    } else {
      const absl::string_view first = which.substr(0, dash), end = which.substr(dash + 1);
      good = (first.empty() || ParseId(first, &range.first)) && (end.empty() || ParseId(end, &range.end)) &&
             !(first.empty() && end.empty());
    }
    if (!good) {
      return Bad(
          absl::StrCat(option, ": '", part, "' isn't TOPIC, TOPIC:N, TOPIC:N-M (without M), TOPIC:N- or TOPIC:-M"));
    }
    ranges.push_back(std::move(range));
  }
  if (ranges.empty()) return Bad(absl::StrCat(option, " names no partition"));
  return ranges;
}

absl::StatusOr<std::vector<PartitionRange>> ParsePartitions(const std::string& topics, const std::string& text,
                                                            const std::string& option) {
  std::vector<PartitionRange> ranges;
  for (absl::string_view part : absl::StrSplit(text, ',')) {
    part = absl::StripAsciiWhitespace(part);
    if (part.empty()) continue;
    int32_t id = 0;
    if (!ParseId(part, &id) || id == std::numeric_limits<int32_t>::max()) {
      return Bad(
          absl::StrCat(option, " expects a comma separated list of numeric partition ids, but received: ", text));
    }
    ranges.push_back({topics, id, id + 1});
  }
  if (ranges.empty()) ranges.push_back({topics});
  return ranges;
}

}  // namespace quorate::cli
