#include "cli/groups/offset_reset.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "cli/common/context.h"
#include "cli/common/output.h"
#include "cli/common/text_input.h"
#include "quorate/status.h"

namespace quorate::cli {

namespace {

// One record of a CSV file.
struct CsvRow {
  absl::string_view text = {};
  std::vector<std::string> cells = {};
};

// Takes the first record from `rest`. A cell in quotes keeps its blanks, and may have separators and line breaks.
// Spreadsheets separate cells with commas, tabs or, in some countries, semicolons.
CsvRow TakeRow(absl::string_view* rest) {
  size_t end = 0;
  std::string outside;  // the characters that aren't in quotes
  for (bool quoted = false; end < rest->size() && (quoted || (*rest)[end] != '\n'); ++end) {
    quoted ^= (*rest)[end] == '"';
    if (!quoted) outside += (*rest)[end];
  }
  CsvRow row{absl::StripAsciiWhitespace(rest->substr(0, end))};
  rest->remove_prefix(std::min(end + 1, rest->size()));
  const char separator = absl::StrContains(outside, ',') ? ',' : absl::StrContains(outside, ';') ? ';' : '\t';
  size_t begin = 0;
  bool quoted = false;
  for (size_t i = 0; i <= row.text.size(); ++i) {
    if (i < row.text.size()) quoted ^= row.text[i] == '"';
    if (i < row.text.size() && (quoted || row.text[i] != separator)) continue;
    absl::string_view cell = absl::StripAsciiWhitespace(row.text.substr(begin, i - begin));
    const bool in_quotes = cell.size() >= 2 && cell.front() == '"' && cell.back() == '"';
    row.cells.push_back(in_quotes ? absl::StrReplaceAll(cell.substr(1, cell.size() - 2), {{"\"\"", "\""}})
                                  : std::string(cell));
    begin = i + 1;
  }
  return row;
}

// Whether the cells name the columns, in the order in which they are read.
bool IsHeader(const std::vector<std::string>& cells) {
  const auto names = [&](size_t from_end, absl::string_view word) {
    return absl::StrContains(absl::AsciiStrToLower(cells[cells.size() - from_end]), word);
  };
  return (cells.size() == 3 || (cells.size() == 4 && names(4, "group"))) && names(3, "topic") &&
         names(2, "partition") && names(1, "offset");
}

std::string Cell(const std::string& text) {
  const bool is_plain =
      text.find_first_of(",;\t\"\r\n") == std::string::npos && absl::StripAsciiWhitespace(text) == text;
  if (is_plain) return text;
  return absl::StrCat("\"", absl::StrReplaceAll(text, {{"\"", "\"\""}}), "\"");
}

}  // namespace

absl::StatusOr<absl::Time> ParseDateTime(const std::string& text, const std::string& option) {
  const std::string trimmed = absl::AsciiStrToUpper(absl::StripAsciiWhitespace(text));
  std::string why;
  absl::Time time;
  for (const char* format : {"%Y-%m-%dT%H:%M:%E*S%Ez", "%Y-%m-%dT%H:%M:%E*S", "%Y-%m-%dT%H:%M%Ez", "%Y-%m-%dT%H:%M"}) {
    if (absl::ParseTime(format, trimmed, absl::UTCTimeZone(), &time, &why)) return time;
  }
  return Bad(absl::StrCat(option, ": '", text,
                          "' isn't a time; write YYYY-MM-DDThh:mm:ss.sss, in UTC or with a zone, such as "
                          "2026-12-24T18:00:00.000+01:00"));
}

absl::StatusOr<absl::Duration> ParseIsoDuration(const std::string& text, const std::string& option) {
  const absl::Status wrong =
      Bad(absl::StrCat(option, ": '", text, "' isn't a duration; write PnDTnHnMnS, such as P7D or PT1H30M"));
  const std::string upper = absl::AsciiStrToUpper(absl::StripAsciiWhitespace(text));
  absl::string_view rest = upper;
  if (!absl::ConsumePrefix(&rest, "P") || rest.empty()) return wrong;
  absl::Duration total;
  absl::string_view units = "D";  // the units that may still follow
  while (!rest.empty()) {
    if (absl::ConsumePrefix(&rest, "T")) {
      if (units.size() > 1 || rest.empty()) return wrong;
      units = "HMS";
      continue;
    }
    const size_t end = rest.find_first_not_of("0123456789.");
    double number = 0;
    if (end == absl::string_view::npos || !absl::SimpleAtod(rest.substr(0, end), &number)) return wrong;
    const size_t unit = units.find(rest[end]);
    if (unit == absl::string_view::npos) return wrong;
    const std::array<std::pair<char, absl::Duration>, 4> lengths = {
        {{'D', absl::Hours(24)}, {'H', absl::Hours(1)}, {'M', absl::Minutes(1)}, {'S', absl::Seconds(1)}}};
    for (const auto& [name, length] : lengths) {
      if (name == rest[end]) total += number * length;
    }
    units.remove_prefix(unit + 1);
    rest.remove_prefix(end + 1);
  }
  return total;
}

absl::StatusOr<GroupOffsets> ParseOffsetFile(const std::string& text, const std::string& path,
                                             const std::optional<std::string>& group) {
  GroupOffsets groups;
  std::map<std::pair<std::string, TopicPartition>, int64_t> lines;  // where each partition was named
  const std::string decoded = DecodeText(text);
  bool is_first = true;
  int64_t next_number = 1;
  for (absl::string_view rest = decoded; !rest.empty();) {
    const absl::string_view before = rest;
    auto [line, cells] = TakeRow(&rest);
    const int64_t number = next_number;
    next_number += std::count(before.begin(), before.end() - rest.size(), '\n');
    if (line.empty() || (std::exchange(is_first, false) && IsHeader(cells))) continue;
    if (cells.size() == 3 && group) cells.insert(cells.begin(), *group);
    int32_t partition = 0;
    int64_t offset = 0;
    const bool good = cells.size() == 4 && !cells[0].empty() && !cells[1].empty() &&
                      absl::SimpleAtoi(cells[2], &partition) && partition >= 0 && absl::SimpleAtoi(cells[3], &offset) &&
                      offset >= 0;
    if (!good) {
      return Bad(absl::StrCat(path, ", line ", number, ": '", line, "' isn't ",
                              group ? "TOPIC,PARTITION,OFFSET" : "GROUP,TOPIC,PARTITION,OFFSET"));
    }
    const TopicPartition named{cells[1], partition};
    if (const auto [first, is_new] = lines.try_emplace({cells[0], named}, number); !is_new) {
      return Bad(
          absl::StrCat(path, ", line ", number, ": ", ToText(named), " already has an offset in line ", first->second));
    }
    if (group && cells[0] != *group) continue;  // of another group, in a file about several
    groups[cells[0]][named] = offset;
  }
  if (groups.empty())
    return Bad(absl::StrCat(path, " names no offset", group ? absl::StrCat(" for group '", *group, "'") : ""));
  return groups;
}

std::string OffsetsAsCsv(const GroupOffsets& groups, bool named) {
  std::string csv;
  for (const auto& [group, offsets] : groups) {
    for (const auto& [partition, offset] : offsets) {
      absl::StrAppend(&csv, named ? Cell(group) + "," : "", partition.topic, ",", partition.partition, ",", offset,
                      "\n");
    }
  }
  return csv;
}

}  // namespace quorate::cli
