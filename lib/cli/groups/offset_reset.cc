// Resets or deletes a group's committed offsets. This file also parses the target of a reset: a time, a duration or a
// CSV file.
#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "cli/common/batches.h"
#include "cli/common/context.h"
#include "cli/common/hidden_topics.h"
#include "cli/common/json_output.h"
#include "cli/common/output.h"
#include "cli/groups/consumer_groups.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "quorate/text.h"

namespace quorate::cli {
namespace {

// One row of a CSV file.
struct CsvRow {
  absl::string_view text = {};
  std::vector<std::string> cells = {};
};

// Removes the first row from `rest`, and returns it. The separator may be a comma, a tab or a semicolon, because
// spreadsheets export all three. A quoted cell keeps its spaces, and may contain separators and line breaks.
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

// Whether the row is a header such as "group,topic,partition,offset". The group column is optional.
bool IsHeader(const std::vector<std::string>& cells) {
  const auto names = [&](size_t from_end, absl::string_view word) {
    return absl::StrContains(absl::AsciiStrToLower(cells[cells.size() - from_end]), word);
  };
  return (cells.size() == 3 || (cells.size() == 4 && names(4, "group"))) && names(3, "topic") &&
         names(2, "partition") && names(1, "offset");
}

// Clients choose the names. A spreadsheet would run one that begins like a formula, and a terminal would obey its
// control characters. Such a name is written after an apostrophe, the spreadsheets' mark of text, and with C's escapes.
// So is a name that would otherwise read back as one of those.
bool NeedsTextMark(absl::string_view name) {
  const size_t first = name.find_first_not_of("' ");
  if (first != absl::string_view::npos && absl::StrContains("=+-@", name[first])) return true;
  return ReadableText(name) != name || (absl::StartsWith(name, "'") && absl::StrContains(name, '\\'));
}

std::string NameInCell(const std::string& cell) {
  std::string name;
  const bool is_marked = absl::StartsWith(cell, "'") && absl::CUnescape(cell.substr(1), &name) && NeedsTextMark(name);
  return is_marked ? name : cell;
}

std::string Cell(const std::string& name) {
  const std::string text = NeedsTextMark(name) ? "'" + absl::CEscape(name) : name;
  const bool is_plain = text.find_first_of(",;\"") == std::string::npos && absl::StripAsciiWhitespace(text) == text;
  if (is_plain) return text;
  return absl::StrCat("\"", absl::StrReplaceAll(text, {{"\"", "\"\""}}), "\"");
}

}  // namespace

absl::StatusOr<absl::Time> ParseDateTime(const std::string& text, const std::string& option) {
  const std::string trimmed = absl::AsciiStrToUpper(absl::StripAsciiWhitespace(text));
  // ParseTime accepts a year of any length, so it would read "23-11-14" as a day in the year 23.
  const bool has_full_year = trimmed.find_first_not_of("0123456789") == 4;
  std::string why;
  absl::Time time;
  for (const char* format : {"%Y-%m-%dT%H:%M:%E*S%Ez", "%Y-%m-%dT%H:%M:%E*S", "%Y-%m-%dT%H:%M%Ez", "%Y-%m-%dT%H:%M"}) {
    if (has_full_year && absl::ParseTime(format, trimmed, absl::UTCTimeZone(), &time, &why)) return time;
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
  if (!absl::ConsumePrefix(&rest, "P") || rest.empty() || rest.find('T') != rest.rfind('T')) return wrong;
  absl::Duration total;
  absl::string_view units = "D";  // the units that may still follow
  while (!rest.empty()) {
    if (absl::ConsumePrefix(&rest, "T")) {
      if (rest.empty()) return wrong;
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
  std::map<std::pair<std::string, TopicPartition>, int64_t> lines;  // line number of each (group, partition)
  if (const std::string problem = DescribeEncodingProblem(text); !problem.empty()) {
    return Bad(absl::StrCat(path, ", ", problem));
  }
  bool is_first = true;
  int64_t next_number = 1;
  // Excel's "CSV (Macintosh)" ends its lines with a carriage return.
  const std::string rows = absl::StrContains(text, '\n') ? text : absl::StrReplaceAll(text, {{"\r", "\n"}});
  for (absl::string_view rest = rows; !rest.empty();) {
    const absl::string_view before = rest;
    auto [line, cells] = TakeRow(&rest);
    const int64_t number = next_number;
    next_number += std::count(before.begin(), before.end() - rest.size(), '\n');
    // Spreadsheets save empty rows and columns. But GROUP,TOPIC,PARTITION without an offset isn't a row without a
    // group.
    const size_t width = group && cells.front() != *group ? 3 : 4;
    while (cells.size() > width && cells.back().empty()) cells.pop_back();
    if (std::ranges::all_of(cells, &std::string::empty)) continue;
    if (std::exchange(is_first, false) && IsHeader(cells)) continue;
    for (std::string& cell : cells) cell = NameInCell(cell);
    if (cells.size() == 3 && group) cells.insert(cells.begin(), *group);
    int32_t partition = 0;
    int64_t offset = 0;
    const bool good = cells.size() == 4 && !cells[0].empty() && !cells[1].empty() &&
                      absl::SimpleAtoi(cells[2], &partition) && partition >= 0 && absl::SimpleAtoi(cells[3], &offset) &&
                      offset >= 0;
    if (!good) {
      return Bad(absl::StrCat(path, ", line ", number, ": '", line, "' isn't ",
                              group ? "TOPIC,PARTITION,OFFSET" : "GROUP,TOPIC,PARTITION,OFFSET",
                              ", with both numbers in plain digits"));
    }
    const TopicPartition named{cells[1], partition};
    if (const auto [first, is_new] = lines.try_emplace({cells[0], named}, number); !is_new) {
      return Bad(
          absl::StrCat(path, ", line ", number, ": ", ToText(named), " already has an offset in line ", first->second));
    }
    if (group && cells[0] != *group) continue;  // the file may cover several groups; skip the others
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
      absl::StrAppend(&csv, named ? Cell(group) + "," : "", Cell(partition.topic), ",", partition.partition, ",",
                      offset, "\n");
    }
  }
  return csv;
}

// ---- The actions ----------------------------------------------------------------------------------------------------
//
// The part of `quorate consumer-groups` that changes committed offsets: --reset-offsets and --delete-offsets.

namespace {

using Json = nlohmann::ordered_json;

// The partitions of one group that a reset covers, and the group's committed offsets.
struct ResetScope {
  std::vector<TopicPartition> partitions = {};
  Offsets committed = {};
};
using ResetScopes = std::map<std::string, ResetScope>;

struct LogOffsets {
  absl::Status status = {};
  int64_t earliest = -1;
  int64_t latest = -1;
  int64_t at_time = -1;  // the offset for --to-datetime or --by-duration; -1 if all records are older
};
using LogOffsetsByPartition = std::map<TopicPartition, LogOffsets>;

absl::StatusOr<std::vector<PartitionOffset>> ListStartOffsets(AdminClient& admin, const std::string& share_group) {
  const absl::StatusOr<std::vector<ShareGroupOffset>> offsets = admin.ListShareGroupOffsets(share_group);
  if (!offsets.ok()) return offsets.status();
  std::vector<PartitionOffset> starts;
  for (const ShareGroupOffset& offset : *offsets) starts.push_back(offset.start);
  return starts;
}

// Returns the partitions to reset for `group`, together with the group's committed offsets. `file` has the offsets from
// --from-file, and `named` has the partitions that --topic selects.
absl::StatusOr<ResetScope> ScopeOf(const GroupsArgs& args, AdminClient& admin, const std::string& group,
                                   const GroupOffsets& file, const std::vector<TopicPartition>& named) {
  const absl::StatusOr<std::vector<PartitionOffset>> committed =
      args.shares ? ListStartOffsets(admin, group) : admin.ListGroupOffsets(group);
  if (!committed.ok()) return OfRead(committed.status());
  ResetScope scope;
  for (const auto& [partition, offset, epoch, status] : *committed) {
    if (!status.ok()) return Bad(absl::StrCat(ToText(partition), ": ", status.message()));
    scope.committed[partition] = offset;
  }
  if (args.from_file.empty() && !args.all_topics) {
    scope.partitions = named;
    return scope;
  }
  for (const auto& [partition, offset] : args.from_file.empty() ? scope.committed : file.at(group)) {
    scope.partitions.push_back(partition);
  }
  return scope;
}

// Returns the timestamp of --to-datetime or --by-duration, or nullopt if the reset has another target.
absl::StatusOr<std::optional<int64_t>> TargetTimestamp(const GroupsArgs& args, const Context& context) {
  if (args.to_datetime.empty() && args.by_duration.empty()) return std::optional<int64_t>();
  absl::StatusOr<absl::Time> time = context.clock->WallNow();
  if (!args.to_datetime.empty()) {
    time = ParseDateTime(args.to_datetime, "--to-datetime");
  } else {
    const absl::StatusOr<absl::Duration> ago = ParseIsoDuration(args.by_duration, "--by-duration");
    if (!ago.ok()) return ago.status();
    *time -= *ago;
  }
  if (!time.ok()) return time.status();
  return std::optional(std::max<int64_t>(0, absl::ToUnixMillis(*time)));
}

// Looks up the log offsets that the reset needs, for all groups together. This takes up to three ListOffsets calls. A
// partition that fails in one call is left out of the later calls, because an offline partition would delay every
// call by several seconds.
absl::StatusOr<LogOffsetsByPartition> LookUpLogOffsets(AdminClient& admin, const ResetScopes& scopes,
                                                       std::optional<int64_t> timestamp) {
  LogOffsetsByPartition logs;
  for (const auto& [group, scope] : scopes) {
    for (const TopicPartition& partition : scope.partitions) logs.try_emplace(partition);
  }
  std::vector<std::pair<int64_t, int64_t LogOffsets::*>> lookups = {{PartitionOffset::kEarliest, &LogOffsets::earliest},
                                                                    {PartitionOffset::kLatest, &LogOffsets::latest}};
  if (timestamp.has_value()) lookups.emplace_back(*timestamp, &LogOffsets::at_time);
  for (const auto& [time, field] : lookups) {
    std::vector<TopicPartition> partitions;
    for (const auto& [partition, log] : logs) {
      if (log.status.ok()) partitions.push_back(partition);
    }
    if (partitions.empty()) break;
    const absl::StatusOr<std::vector<PartitionOffset>> found = admin.ListOffsets(partitions, time);
    if (!found.ok()) return OfRead(found.status());
    for (const PartitionOffset& result : *found) {
      LogOffsets& log = logs[result.partition];
      log.status = result.status;
      log.*field = result.offset;
    }
  }
  return logs;
}

// Returns the offsets that the flags request for one group. They may lie outside the log's range.
absl::StatusOr<Offsets> Wanted(const GroupsArgs& args, const ResetScope& scope, const LogOffsetsByPartition& logs) {
  Offsets wanted;
  for (const TopicPartition& partition : scope.partitions) {
    const LogOffsets& log = logs.at(partition);
    const auto current = scope.committed.find(partition);
    const bool has_current = current != scope.committed.end() && current->second >= 0;
    if (args.shift_by && !has_current) {
      return Bad(absl::StrCat("Cannot shift offset for partition ", ToText(partition),
                              " since there is no current committed offset"));
    }
    // Default to the log end, which is the target of --to-latest. The log end is also used in two other cases: if the
    // given time is after the newest record, and if --to-current finds no committed offset.
    int64_t offset = log.latest;
    if (args.to_earliest) {
      offset = log.earliest;
    } else if (args.to_offset) {
      offset = *args.to_offset;
    } else if ((args.to_current || args.shift_by) && has_current) {
      const int64_t by = args.shift_by.value_or(0);
      offset = by > 0 && current->second > INT64_MAX - by ? INT64_MAX : current->second + by;
    } else if (log.at_time >= 0) {
      offset = log.at_time;
    }
    wanted[partition] = offset;
  }
  return wanted;
}

// Returns the offsets to commit for the group. As in Kafka's tool, an offset outside the partition's log is replaced by
// the earliest or the latest offset, except with --to-current.
absl::StatusOr<Offsets> Plan(const GroupsArgs& args, const Context& context, const std::string& group,
                             const ResetScope& scope, const GroupOffsets& file, const LogOffsetsByPartition& logs) {
  for (const TopicPartition& partition : scope.partitions) {
    const absl::Status& status = logs.at(partition).status;
    if (!status.ok()) return Bad(absl::StrCat(ToText(partition), ": ", status.message()));
  }
  absl::StatusOr<Offsets> wanted =
      args.from_file.empty() ? Wanted(args, scope, logs) : absl::StatusOr<Offsets>(file.at(group));
  if (!wanted.ok() || args.to_current) return wanted;
  for (auto& [partition, offset] : *wanted) {
    const int64_t low = logs.at(partition).earliest, high = logs.at(partition).latest;
    if (offset >= low && offset <= high) continue;
    const bool above = offset > high;
    Warn(context, absl::StrCat("New offset (", offset, ") is ", above ? "higher than latest" : "lower than earliest",
                               " offset for topic partition ", ToText(partition), ". Value will be set to ",
                               above ? high : low));
    offset = above ? high : low;
  }
  return wanted;
}

// Commits the offsets in one request, so that they change together. If the coordinator refuses that commit as too
// large, this function commits them in batches.
absl::StatusOr<std::vector<PartitionOffset>> CommitOffsets(AdminClient& admin, const std::string& group,
                                                           const std::vector<PartitionOffset>& offsets) {
  absl::StatusOr<std::vector<PartitionOffset>> whole = admin.AlterGroupOffsets(group, offsets);
  const auto is_too_large = [](const PartitionOffset& result) {
    return KafkaErrorOf(result.status) == kafka_errors::kInvalidCommitOffsetSize;
  };
  if (!whole.ok() || std::ranges::none_of(*whole, is_too_large)) return whole;
  std::vector<PartitionOffset> results;
  for (const std::vector<PartitionOffset>& batch : InBatches(offsets)) {
    const absl::StatusOr<std::vector<PartitionOffset>> some = admin.AlterGroupOffsets(group, batch);
    if (!some.ok()) {
      return Bad(absl::StrCat("the reset of group '", group, "' stopped after ", results.size(), " of ", offsets.size(),
                              " partitions: ", some.status().message()));
    }
    results.insert(results.end(), some->begin(), some->end());
  }
  return results;
}

void Print(const GroupsArgs& args, const Context& context, const GroupOffsets& plans) {
  if (args.export_csv) {
    // Escape the group names only if the output is a terminal. Output that is redirected to a file must keep the exact
    // names, so that --from-file can read it back.
    GroupOffsets shown;
    for (const auto& [group, offsets] : plans) shown[context.terminal ? ReadableText(group) : group] = offsets;
    *context.out << OffsetsAsCsv(shown, args.groups.size() != 1);
    return;
  }
  Json groups = Json::array();
  std::vector<std::vector<std::string>> rows = {{"GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"}};
  for (const auto& [group, offsets] : plans) {
    for (const auto& [partition, offset] : offsets) {
      rows.push_back({group, partition.topic, absl::StrCat(partition.partition), absl::StrCat(offset)});
      groups.push_back(Json{
          {"group", group}, {"topic", partition.topic}, {"partition", partition.partition}, {"newOffset", offset}});
    }
  }
  if (args.format == OutputFormat::kJson) {
    WriteJson(*context.out, Json{{"executed", args.execute}, {"offsets", std::move(groups)}});
    return;
  }
  *context.out << '\n';
  PrintColumns(*context.out, rows);
}

}  // namespace

int ResetOffsets(const GroupsArgs& args, const Context& context, AdminClient& admin) {
  const absl::StatusOr<std::optional<int64_t>> timestamp = TargetTimestamp(args, context);
  if (!timestamp.ok()) return Fail(context, timestamp.status());
  GroupOffsets file;
  if (!args.from_file.empty()) {
    const absl::StatusOr<std::string> text = ReadFile(context.files, args.from_file, kPartitionFileBytesMax);
    if (!text.ok()) return Fail(context, text.status());
    absl::StatusOr<GroupOffsets> parsed =
        ParseOffsetFile(*text, args.from_file,
                        args.groups.size() == 1 ? std::optional<std::string>(args.groups.front()) : std::nullopt);
    if (!parsed.ok()) return Fail(context, parsed.status());
    file = *std::move(parsed);
  }
  absl::StatusOr<GroupSelection> groups = SelectGroups(args, context, admin);
  if (!groups.ok()) return Fail(context, groups.status());
  int exit_code = groups->exit_code;
  if (!args.from_file.empty()) {
    for (const std::string& group : groups->names) {
      if (args.all_groups || file.contains(group)) continue;
      exit_code = Fail(context, absl::StrCat(args.from_file, " names no offset for group '", group, "'"));
    }
    std::erase_if(groups->names, [&](const std::string& group) { return !file.contains(group); });
    const std::set<std::string> listed(groups->names.begin(), groups->names.end());
    for (const auto& [group, offsets] : file) {
      if (!args.all_groups || listed.contains(group)) continue;
      exit_code = Fail(context, absl::StrCat(args.from_file, " names the group '", group, "', which isn't listed"),
                       "To create it with those offsets, name it with --group instead of --all-groups");
    }
  }
  const absl::StatusOr<std::vector<GroupDescription>> descriptions = DescribeSelected(args, admin, *groups);
  if (!descriptions.ok()) return Fail(context, OfRead(descriptions.status()));
  const bool uses_topics = args.from_file.empty() && !args.all_topics;
  const auto named = uses_topics ? SelectPartitions(args.topics, admin) : std::vector<TopicPartition>();
  if (!named.ok()) return Fail(context, named.status());
  if (!args.execute && !args.dry_run && !args.export_csv) {
    Warn(context, "nothing is changed without --execute; use --dry-run to silence this warning");
  }
  ResetScopes scopes;
  for (const GroupDescription& group : *descriptions) {
    if (!group.status.ok() && KafkaErrorOf(group.status) != kafka_errors::kGroupIdNotFound) {
      exit_code = Fail(context, absl::StrCat("group '", group.group, "': ", group.status.message()));
      continue;
    }
    // Refuse an active group, because its members would overwrite the new offsets with their own commits.
    if (group.state != "Empty" && group.state != "Dead") {
      exit_code = Fail(context, absl::StrCat("Assignments can only be reset if the group '", group.group,
                                             "' is inactive, but the current state is ", group.state, "."));
      continue;
    }
    absl::StatusOr<ResetScope> scope = ScopeOf(args, admin, group.group, file, *named);
    if (scope.ok()) {
      scopes[group.group] = *std::move(scope);
    } else {
      exit_code = Fail(context, scope.status());
    }
  }
  const absl::StatusOr<LogOffsetsByPartition> logs = LookUpLogOffsets(admin, scopes, *timestamp);
  if (!logs.ok()) return Fail(context, logs.status());
  GroupOffsets plans;
  for (const auto& [group, scope] : scopes) {
    absl::StatusOr<Offsets> plan = Plan(args, context, group, scope, file, *logs);
    if (!plan.ok()) {
      exit_code = Fail(context, plan.status());
      continue;
    }
    if (args.execute && !plan->empty()) {
      std::vector<PartitionOffset> offsets;
      for (const auto& [partition, offset] : *plan) offsets.push_back({partition, offset});
      const absl::StatusOr<std::vector<PartitionOffset>> results =
          args.shares ? admin.AlterShareGroupOffsets(group, offsets) : CommitOffsets(admin, group, offsets);
      if (!results.ok()) {
        exit_code = Fail(context, results.status());
        continue;
      }
      for (const auto& [partition, offset, epoch, status] : *results) {
        if (status.ok()) continue;
        exit_code = Fail(context, absl::StrCat(ToText(partition), ": ", status.message()));
        plan->erase(partition);
      }
    }
    plans[group] = *std::move(plan);
  }
  const bool all_failed = plans.empty() && !scopes.empty();
  if (!all_failed || args.format == OutputFormat::kJson) Print(args, context, plans);
  return exit_code;
}

int DeleteOffsets(const GroupsArgs& args, const Context& context, AdminClient& admin) {
  const std::string& group = args.groups.front();
  Json list = Json::array();
  std::vector<std::vector<std::string>> rows = {{"TOPIC", "PARTITION", "STATUS"}};
  std::set<TopicPartition> partitions;
  for (const std::string& text : args.topics) {
    const absl::StatusOr<std::vector<TopicPartition>> selected = SelectPartitions({text}, admin);
    if (selected.ok()) {
      partitions.insert(selected->begin(), selected->end());
      continue;
    }
    if (ReasonOf(selected.status()) != Reason::kInvalidArgument && !IsAccessDenied(selected.status())) {
      return Fail(context, selected.status());
    }
    // Like Kafka's tool, report an unknown or forbidden topic in the table, and still delete the other topics' offsets.
    const std::pair<std::string, std::string> parts = absl::StrSplit(text, absl::MaxSplits(':', 1));
    const std::string error(selected.status().message());
    rows.push_back({parts.first, parts.second.empty() ? "-" : parts.second, "Error: " + error});
    list.push_back(Json{{"topic", parts.first}, {"partition", nullptr}, {"deleted", false}, {"error", error}});
  }
  const absl::StatusOr<std::vector<PartitionOffset>> results =
      partitions.empty() ? std::vector<PartitionOffset>()
                         : admin.DeleteGroupOffsets(group, {partitions.begin(), partitions.end()});
  if (!results.ok()) return Fail(context, results.status());
  const bool good =
      list.empty() && std::ranges::all_of(*results, [](const auto& result) { return result.status.ok(); });
  for (const auto& [partition, offset, epoch, status] : *results) {
    rows.push_back({partition.topic, absl::StrCat(partition.partition),
                    status.ok() ? "Successful" : absl::StrCat("Error: ", status.message())});
    Json entry{{"topic", partition.topic}, {"partition", partition.partition}, {"deleted", status.ok()}};
    if (!status.ok()) entry["error"] = std::string(status.message());
    list.push_back(std::move(entry));
  }
  if (args.format == OutputFormat::kJson) {
    WriteJson(*context.out, Json{{"partitions", std::move(list)}});
  } else {
    if (good) {
      *context.out << "Request succeeded for deleting offsets from group " << ReadableText(group) << ".\n\n";
    } else {
      *context.out << "\nError: Encountered some partition-level error, see the follow-up details.\n\n";
    }
    PrintColumns(*context.out, rows);
  }
  return good ? kExitOk : kExitFailure;
}

int DeleteShareOffsets(const GroupsArgs& args, const Context& context, AdminClient& admin) {
  Json list = Json::array();
  std::vector<std::vector<std::string>> rows = {{"TOPIC", "STATUS"}};
  int exit_code = kExitOk;
  for (const std::string& topic : std::set<std::string>(args.topics.begin(), args.topics.end())) {
    const absl::Status status = admin.DeleteShareGroupOffsets(args.groups.front(), topic);
    rows.push_back({topic, status.ok() ? "Successful" : absl::StrCat("Error: ", status.message())});
    list.push_back(Json{{"topic", topic}, {"deleted", status.ok()}});
    if (status.ok()) continue;
    list.back()["error"] = std::string(status.message());
    exit_code = kExitFailure;
  }
  if (args.format == OutputFormat::kJson) {
    WriteJson(*context.out, Json{{"topics", std::move(list)}});
  } else {
    PrintColumns(*context.out, std::move(rows));
  }
  return exit_code;
}

}  // namespace quorate::cli
