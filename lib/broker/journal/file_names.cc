#include "broker/journal/file_names.h"

#include <algorithm>
#include <array>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/strip.h"
#include "base/hard_links.h"

namespace quorate::journal {
namespace {

constexpr absl::string_view kSegmentPrefix = "quorate-journal.";
constexpr absl::string_view kCatalogPrefix = "quorate-catalog.";
constexpr absl::string_view kStraySuffix = "-stray";
constexpr absl::string_view kCleanedSuffix = ".cleaned";
constexpr size_t kDigits = 20;
constexpr size_t kFileNameBytesMax = 255;

std::optional<uint64_t> ParseDigits(absl::string_view digits) {
  uint64_t value = 0;
  const bool all_digits = std::all_of(digits.begin(), digits.end(), absl::ascii_isdigit);
  if (digits.size() != kDigits || !all_digits || !absl::SimpleAtoi(digits, &value)) return std::nullopt;
  return value;
}

std::optional<uint64_t> ParseNumbered(absl::string_view name, absl::string_view prefix) {
  if (!absl::StartsWith(name, prefix)) return std::nullopt;
  return ParseDigits(name.substr(prefix.size()));
}

}  // namespace

std::string JoinPath(absl::string_view directory, absl::string_view name) { return absl::StrCat(directory, "/", name); }

std::string SegmentName(uint64_t position) { return absl::StrFormat("%s%020d", kSegmentPrefix, position); }

std::string CatalogName(uint64_t position) { return absl::StrFormat("%s%020d", kCatalogPrefix, position); }

std::optional<uint64_t> ParseSegmentName(absl::string_view name) { return ParseNumbered(name, kSegmentPrefix); }

std::optional<uint64_t> ParseCatalogName(absl::string_view name) { return ParseNumbered(name, kCatalogPrefix); }

std::string PartitionDirectoryName(absl::string_view topic, int32_t partition) {
  return absl::StrCat(topic, "-", partition);
}

std::string RemovedDirectoryName(absl::string_view topic, const PartitionKey& key) {
  const std::string suffix = absl::StrFormat("-%d.%016x%016x-delete", key.partition, key.topic.high(), key.topic.low());
  return absl::StrCat(topic.substr(0, kFileNameBytesMax - suffix.size()), suffix);
}

std::string StrayDirectoryName(absl::string_view topic, const PartitionKey& key, int copy) {
  const std::string suffix = absl::StrFormat("%s-%d.%016x%016x%s", copy == 0 ? "" : absl::StrCat("~", copy),
                                             key.partition, key.topic.high(), key.topic.low(), kStraySuffix);
  return absl::StrCat(topic.substr(0, kFileNameBytesMax - suffix.size()), suffix);
}

std::optional<PartitionKey> ParseStrayDirectoryName(absl::string_view name) {
  constexpr size_t kHalf = 16;  // number of hexadecimal digits in one half of a topic id
  if (!absl::EndsWith(name, kStraySuffix)) return std::nullopt;
  name.remove_suffix(kStraySuffix.size());
  const size_t dot = name.rfind('.');
  const size_t dash = name.rfind('-');
  if (dot == name.npos || dash > dot || name.size() - dot - 1 != 2 * kHalf) return std::nullopt;
  uint64_t high = 0;
  uint64_t low = 0;
  int32_t partition = 0;
  if (!absl::SimpleAtoi(name.substr(dash + 1, dot - dash - 1), &partition) ||
      !absl::SimpleHexAtoi(name.substr(dot + 1, kHalf), &high) ||
      !absl::SimpleHexAtoi(name.substr(dot + 1 + kHalf), &low)) {
    return std::nullopt;
  }
  return PartitionKey{Uuid(high, low), partition};
}

std::string OffsetFileName(Offset offset, absl::string_view suffix) {
  return absl::StrFormat("%020d%s", offset.value(), suffix);
}

std::string CleanedFileName(Offset offset, absl::string_view suffix, uint64_t pass) {
  return absl::StrCat(OffsetFileName(offset, suffix), ".", pass, kCleanedSuffix);
}

std::optional<Offset> ParseOffsetFileName(absl::string_view name, absl::string_view suffix) {
  if (!absl::EndsWith(name, suffix)) return std::nullopt;
  const std::optional<uint64_t> value = ParseDigits(name.substr(0, name.size() - suffix.size()));
  if (!value.has_value() || *value > static_cast<uint64_t>(INT64_MAX)) return std::nullopt;
  return Offset(static_cast<int64_t>(*value));
}

bool IsPartitionFileName(absl::string_view name) {
  absl::ConsumeSuffix(&name, kUnsharedSuffix);
  if (name == kPartitionMetadataName || name == kEpochCheckpointName) return true;
  if (absl::ConsumeSuffix(&name, kCleanedSuffix)) {
    name = name.substr(0, name.rfind('.'));  // drops the pass
  } else if (!absl::ConsumeSuffix(&name, kSpareSuffix)) {
    absl::ConsumeSuffix(&name, kRebuiltSuffix);
  }
  return std::ranges::any_of(std::array{kLogSuffix, kIndexSuffix, kTimeIndexSuffix, kProducerSnapshotSuffix},
                             [&](absl::string_view suffix) { return ParseOffsetFileName(name, suffix).has_value(); });
}

}  // namespace quorate::journal
