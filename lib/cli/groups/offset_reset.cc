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
#include "cli/common/text_input.h"
#include "quorate/status.h"

namespace quorate::cli {

namespace {

// The cells of a line, of which any may be in quotes. Spreadsheets of some countries put semicolons between them.
std::vector<std::string> Cells(absl::string_view line) {
  const char separator = line.find(',') == absl::string_view::npos ? ';' : ',';
  std::vector<std::string> cells(1);
  bool quoted = false;
  for (size_t i = 0; i < line.size(); ++i) {
    if (line[i] == '"') {
      if (quoted && i + 1 < line.size() && line[i + 1] == '"')
        cells.back() += line[++i];
      else
        quoted = !quoted;
    } else if (line[i] == separator && !quoted) {
      cells.emplace_back();
    } else {
      cells.back() += line[i];
    }
  }
  for (std::string& cell : cells) cell = std::string(absl::StripAsciiWhitespace(cell));
  return cells;
}

std::string Cell(const std::string& text) {
  if (text.find_first_of(",;\"\n") == std::string::npos) return text;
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
  int number = 0;
  for (absl::string_view line : absl::StrSplit(DecodeText(text), '\n')) {
    ++number;
    line = absl::StripAsciiWhitespace(line);
    if (line.empty()) continue;
    std::vector<std::string> cells = Cells(line);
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
    if (group && cells[0] != *group) continue;  // of another group, in a file about several
    groups[cells[0]][{cells[1], partition}] = offset;
  }
  if (groups.empty())
    return Bad(absl::StrCat(path, " names no offset", group ? absl::StrCat(" for group '", *group, "'") : ""));
  return groups;
}

std::string OffsetsAsCsv(const GroupOffsets& groups, bool named) {
  std::string csv;
  for (const auto& [group, offsets] : groups) {
    for (const auto& [partition, offset] : offsets) {
      absl::StrAppend(&csv, named ? Cell(group) + "," : "", partition.first, ",", partition.second, ",", offset, "\n");
    }
  }
  return csv;
}

}  // namespace quorate::cli
