// File: cli/groups/offset_reset.h
//
// Parses the targets of an offset reset: a time, a duration, or a file of offsets as --export writes it.
//
// Pure functions.
#ifndef QUORATE_CLI_GROUPS_OFFSET_RESET_H_
#define QUORATE_CLI_GROUPS_OFFSET_RESET_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/record.h"

namespace quorate::cli {

// "2026-12-23T00:15:48.123", with a zone ("Z", "+01:00") or in UTC, as in Kafka. The seconds may be left out.
absl::StatusOr<absl::Time> ParseDateTime(const std::string& text, const std::string& option);

// ISO 8601, as Kafka takes it: "P7D", "PT1H30M", "P1DT0.5S".
absl::StatusOr<absl::Duration> ParseIsoDuration(const std::string& text, const std::string& option);

using Offsets = std::map<TopicPartition, int64_t>;
using GroupOffsets = std::map<std::string, Offsets>;

// Lines "topic,partition,offset" for `group`, or "group,topic,partition,offset". The first line may be a header, and
// semicolons or tabs may stand for the commas. A partition must not be named twice.
absl::StatusOr<GroupOffsets> ParseOffsetFile(const std::string& text, const std::string& path,
                                             const std::optional<std::string>& group);
// The same, for --export; with `named` the groups' names are written.
std::string OffsetsAsCsv(const GroupOffsets& groups, bool named);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_GROUPS_OFFSET_RESET_H_
