#include "broker/journal/catalog/damaged_ranges.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace quorate::journal {
namespace {

constexpr size_t kRangesMax = 4096;
constexpr size_t kEncodedRangesBytesMax = 640;

}  // namespace

const OffsetRange* NextRange(const std::vector<OffsetRange>& ranges, Offset offset) {
  const auto next = std::upper_bound(ranges.begin(), ranges.end(), offset,
                                     [](Offset value, const OffsetRange& range) { return value < range.end; });
  return next == ranges.end() ? nullptr : &*next;
}

bool AddRange(OffsetRange range, std::vector<OffsetRange>* ranges) {
  if (range.begin >= range.end) return false;
  auto first = std::find_if(ranges->begin(), ranges->end(), [&](const auto& one) { return one.end >= range.begin; });
  if (first != ranges->end() && first->begin <= range.begin && first->end >= range.end) return false;
  auto last = std::find_if(first, ranges->end(), [&](const auto& one) { return one.begin > range.end; });
  // If the list is full, widen a neighbouring range to cover the new range. The intact offsets between the two then
  // count as damaged.
  if (first == last && ranges->size() >= kRangesMax) {
    if (first == ranges->end()) --first;
    last = first + 1;
  }
  if (first != last) range = {std::min(range.begin, first->begin), std::max(range.end, (last - 1)->end)};
  ranges->insert(ranges->erase(first, last), range);
  return true;
}

bool RemoveRange(OffsetRange range, std::vector<OffsetRange>* ranges) {
  const OffsetRange* next = NextRange(*ranges, range.begin);
  if (range.begin >= range.end || next == nullptr || next->begin >= range.end) return false;
  std::vector<OffsetRange> kept;
  for (const OffsetRange& one : *ranges) {
    if (one.begin < range.begin) kept.push_back({one.begin, std::min(one.end, range.begin)});
    if (one.end > range.end) kept.push_back({std::max(one.begin, range.end), one.end});
  }
  *ranges = std::move(kept);
  return true;
}

std::string EncodeDamage(const std::vector<OffsetRange>& ranges, absl::string_view description) {
  if (ranges.empty()) return std::string(description);
  std::string text;
  for (const OffsetRange& range : ranges) {
    if (text.size() > kEncodedRangesBytesMax) break;
    absl::StrAppend(&text, text.empty() ? "[" : ",", range.begin.value(), "-", range.end.value());
  }
  return absl::StrCat(text, "] ", description);
}

std::string DecodeDamage(absl::string_view text, std::vector<OffsetRange>* ranges) {
  const size_t close = text.find("] ");
  if (close == absl::string_view::npos || text.front() != '[') return std::string(text);
  for (absl::string_view one : absl::StrSplit(text.substr(1, close - 1), ',')) {
    const std::pair<absl::string_view, absl::string_view> bounds = absl::StrSplit(one, '-');
    int64_t begin = 0;
    int64_t end = 0;
    if (absl::SimpleAtoi(bounds.first, &begin) && absl::SimpleAtoi(bounds.second, &end)) {
      AddRange({Offset(begin), Offset(end)}, ranges);
    }
  }
  return std::string(text.substr(close + 2));
}

}  // namespace quorate::journal
