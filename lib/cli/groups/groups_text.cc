#include <algorithm>
#include <array>
#include <map>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/common/context.h"
#include "cli/groups/consumer_groups.h"
#include "quorate/text.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

constexpr size_t kColumnWidth = 15;
constexpr int kBarWidth = 10;

// Returns the text's width on a terminal, counting one column per UTF-8 character.
size_t WidthOf(const std::string& text) {
  return static_cast<size_t>(
      std::count_if(text.begin(), text.end(), [](char c) { return (static_cast<uint8_t>(c) & 0xc0) != 0x80; }));
}

std::string OrDash(const std::string& text) { return text.empty() ? "-" : text; }
std::string OrDash(const std::optional<int64_t>& number) { return number ? absl::StrCat(*number) : "-"; }

// Formats a member's assignment as Kafka's tool does, for example "a:0,1;b:2".
std::string AssignmentText(const std::vector<TopicPartition>& partitions) {
  std::map<std::string, std::vector<int32_t>> topics;
  for (const auto& [topic, partition] : partitions) topics[topic].push_back(partition);
  return OrDash(absl::StrJoin(topics, ";", [](std::string* out, const auto& topic) {
    absl::StrAppend(out, topic.first, ":", absl::StrJoin(topic.second, ","));
  }));
}

// Formats the coordinator's address and node id, for example "localhost:9092 (1)".
std::string CoordinatorText(const GroupDescription& group) {
  return absl::StrCat(group.coordinator_endpoint.Address(), " (", group.coordinator.value(), ")");
}

Json OrNull(const std::optional<int64_t>& number) { return number ? Json(*number) : Json(nullptr); }

std::optional<int64_t> UnlessNegative(int64_t number) { return number < 0 ? std::nullopt : std::optional(number); }

// Prints the table, but its `count` columns from `first` on only if `verbose`.
void PrintWithDetails(std::ostream& out, std::vector<std::vector<std::string>> rows, bool verbose, int first,
                      int count) {
  for (std::vector<std::string>& row : rows) {
    if (!verbose) row.erase(row.begin() + first, row.begin() + first + count);
  }
  out << '\n';
  PrintColumns(out, std::move(rows));
}

}  // namespace

void PrintColumns(std::ostream& out, std::vector<std::vector<std::string>> rows) {
  for (std::vector<std::string>& row : rows) {
    for (std::string& cell : row) cell = ReadableText(cell);
  }
  std::vector<size_t> widths;
  for (const std::vector<std::string>& row : rows) {
    widths.resize(std::max(widths.size(), row.size()), kColumnWidth);
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], WidthOf(row[i]));
  }
  // Kafka's table has a fixed width for the PARTITION column.
  for (size_t i = 0; !rows.empty() && i < rows.front().size(); ++i) {
    if (rows.front()[i] == "PARTITION") widths[i] = 10;
  }
  for (const std::vector<std::string>& row : rows) {
    std::string line;
    for (size_t i = 0; i < row.size(); ++i) {
      absl::StrAppend(&line, i == 0 ? "" : " ", row[i],
                      std::string(widths[i] - std::min(widths[i], WidthOf(row[i])), ' '));
    }
    out << absl::StripTrailingAsciiWhitespace(line) << '\n';
  }
}

std::optional<int64_t> GroupPosition::lag() const {
  return committed && end ? std::optional<int64_t>(*end - *committed) : std::nullopt;
}

std::string Bar(int64_t value, int64_t most, int width, Bars bars) {
  if (bars == Bars::kNone || value <= 0 || most <= 0) return "";
  const double share = std::min(1.0, static_cast<double>(value) / static_cast<double>(most));
  if (bars == Bars::kAscii) return std::string(std::max(1, static_cast<int>(share * width + 0.5)), '#');
  constexpr int kParts = 8;
  constexpr std::array<absl::string_view, kParts> kBegun = {"", "▏", "▎", "▍", "▌", "▋", "▊", "▉"};
  const int parts = std::max(1, static_cast<int>(share * width * kParts + 0.5));
  std::string bar;
  for (int i = 0; i < parts / kParts; ++i) bar += "█";
  return absl::StrCat(bar, kBegun[parts % kParts]);
}

void PrintPositions(std::ostream& out, const std::string& group, const std::vector<GroupPosition>& positions,
                    bool verbose, Bars bars) {
  if (positions.empty()) return;
  int64_t most = 0;
  size_t digits = 0;
  for (const GroupPosition& position : positions) {
    most = std::max(most, position.lag().value_or(0));
    digits = std::max(digits, OrDash(position.lag()).size());
  }
  std::vector<std::vector<std::string>> rows = {{"GROUP", "TOPIC", "PARTITION"}};
  if (verbose) rows.front().emplace_back("LEADER-EPOCH");
  for (const char* title : {"CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "CONSUMER-ID", "HOST", "CLIENT-ID"}) {
    rows.front().emplace_back(title);
  }
  for (const GroupPosition& position : positions) {
    std::vector<std::string>& row = rows.emplace_back();
    row = {group, position.partition.topic, absl::StrCat(position.partition.partition)};
    if (verbose) row.push_back(OrDash(position.leader_epoch));
    row.push_back(OrDash(position.committed));
    row.push_back(OrDash(position.end));
    std::string lag = OrDash(position.lag());
    const std::string bar = Bar(position.lag().value_or(0), most, kBarWidth, bars);
    if (!bar.empty()) absl::StrAppend(&lag, std::string(digits - lag.size() + 1, ' '), bar);
    row.push_back(std::move(lag));
    row.push_back(position.member == nullptr ? "-" : OrDash(position.member->member_id));
    row.push_back(position.member == nullptr ? "-" : OrDash(position.member->host));
    row.push_back(position.member == nullptr ? "-" : OrDash(position.member->client_id));
  }
  out << '\n';
  PrintColumns(out, rows);
}

void PrintMembers(std::ostream& out, const GroupDescription& group, bool verbose) {
  const bool fixed = std::any_of(group.members.begin(), group.members.end(),
                                 [](const GroupMemberDescription& member) { return !member.instance_id.empty(); });
  std::vector<std::vector<std::string>> rows = {{"GROUP", "CONSUMER-ID"}};
  if (fixed) rows.front().emplace_back("GROUP-INSTANCE-ID");
  for (const char* title : {"HOST", "CLIENT-ID", "#PARTITIONS"}) rows.front().emplace_back(title);
  if (verbose) {
    for (const char* title : {"CURRENT-EPOCH", "CURRENT-ASSIGNMENT", "TARGET-EPOCH", "TARGET-ASSIGNMENT"}) {
      rows.front().emplace_back(title);
    }
  }
  for (const GroupMemberDescription& member : group.members) {
    std::vector<std::string>& row = rows.emplace_back();
    row = {group.group, member.member_id};
    if (fixed) row.push_back(member.instance_id);
    row.push_back(OrDash(member.host));
    row.push_back(OrDash(member.client_id));
    row.push_back(absl::StrCat(member.assignment.size()));
    if (verbose) {
      row.insert(row.end(), {OrDash(member.epoch), AssignmentText(member.assignment), OrDash(group.assignment_epoch),
                             AssignmentText(member.target_assignment)});
    }
  }
  out << '\n';
  PrintColumns(out, rows);
}

void PrintState(std::ostream& out, const GroupDescription& group, bool verbose) {
  std::vector<std::vector<std::string>> rows = {
      {"GROUP", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE"},
      {group.group, CoordinatorText(group), OrDash(group.assignor), group.state}};
  if (verbose) {
    rows[0].insert(rows[0].end(), {"GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH"});
    rows[1].insert(rows[1].end(), {OrDash(group.epoch), OrDash(group.assignment_epoch)});
  }
  rows[0].emplace_back("#MEMBERS");
  rows[1].push_back(absl::StrCat(group.members.size()));
  out << '\n';
  PrintColumns(out, rows);
}

void PrintShareOffsets(std::ostream& out, const std::string& group, const std::vector<ShareGroupOffset>& offsets,
                       bool verbose) {
  if (offsets.empty()) {
    out << "\nShare group '" << ReadableText(group) << "' has no offset information.\n";
    return;
  }
  std::vector<std::vector<std::string>> rows = {{"GROUP", "TOPIC", "PARTITION", "LEADER-EPOCH", "START-OFFSET", "LAG"}};
  for (const auto& [start, lag] : offsets) {
    rows.push_back({group, start.partition.topic, absl::StrCat(start.partition.partition),
                    OrDash(UnlessNegative(start.leader_epoch)), OrDash(UnlessNegative(start.offset)),
                    OrDash(UnlessNegative(lag))});
  }
  PrintWithDetails(out, std::move(rows), verbose, /*first=*/3, /*count=*/1);
}

void PrintShareMembers(std::ostream& out, const GroupDescription& group, bool verbose) {
  if (group.members.empty()) {
    out << "\nShare group '" << ReadableText(group.group) << "' has no members.\n";
    return;
  }
  std::vector<std::vector<std::string>> rows = {
      {"GROUP", "CONSUMER-ID", "HOST", "CLIENT-ID", "#PARTITIONS", "MEMBER-EPOCH", "ASSIGNMENT"}};
  for (const GroupMemberDescription& member : group.members) {
    rows.push_back({group.group, member.member_id, OrDash(member.host), OrDash(member.client_id),
                    absl::StrCat(member.assignment.size()), OrDash(member.epoch), AssignmentText(member.assignment)});
  }
  PrintWithDetails(out, std::move(rows), verbose, /*first=*/5, /*count=*/1);
}

void PrintShareState(std::ostream& out, const GroupDescription& group, bool verbose) {
  std::vector<std::vector<std::string>> rows = {
      {"GROUP", "COORDINATOR (ID)", "STATE", "GROUP-EPOCH", "ASSIGNMENT-EPOCH", "#MEMBERS"},
      {group.group, CoordinatorText(group), group.state, OrDash(group.epoch), OrDash(group.assignment_epoch),
       absl::StrCat(group.members.size())}};
  PrintWithDetails(out, std::move(rows), verbose, /*first=*/3, /*count=*/2);
}

std::string ShareOffsetsAsJson(const std::vector<ShareGroupOffset>& offsets) {
  Json list = Json::array();
  for (const auto& [start, lag] : offsets) {
    list.push_back(Json{{"topic", start.partition.topic},
                        {"partition", start.partition.partition},
                        {"startOffset", OrNull(UnlessNegative(start.offset))},
                        {"lag", OrNull(UnlessNegative(lag))}});
  }
  return JsonText(list);
}

std::string GroupAsJson(const GroupDescription& group, const std::vector<GroupPosition>* positions) {
  Json members = Json::array();
  for (const GroupMemberDescription& member : group.members) {
    Json partitions = Json::array();
    for (const auto& [topic, partition] : member.assignment) {
      partitions.push_back(Json{{"topic", topic}, {"partition", partition}});
    }
    Json entry{{"consumerId", member.member_id}, {"clientId", member.client_id}, {"host", member.host}};
    if (!member.instance_id.empty()) entry["groupInstanceId"] = member.instance_id;
    entry["partitions"] = std::move(partitions);
    members.push_back(std::move(entry));
  }
  Json json{{"group", group.group}, {"state", group.state}, {"coordinator", CoordinatorText(group)}};
  if (!group.assignor.empty()) json["assignmentStrategy"] = group.assignor;
  json["members"] = std::move(members);
  if (positions != nullptr) {
    Json offsets = Json::array();
    for (const GroupPosition& position : *positions) {
      offsets.push_back(
          Json{{"topic", position.partition.topic},
               {"partition", position.partition.partition},
               {"currentOffset", OrNull(position.committed)},
               {"logEndOffset", OrNull(position.end)},
               {"lag", OrNull(position.lag())},
               {"consumerId", position.member == nullptr ? Json(nullptr) : Json(position.member->member_id)}});
    }
    json["offsets"] = std::move(offsets);
  }
  return JsonText(json);
}

std::string StateRemark(const GroupDescription& group) {
  if (group.state == "Empty") return absl::StrCat("Consumer group '", group.group, "' has no active members.");
  if (group.state == "PreparingRebalance" || group.state == "CompletingRebalance" || group.state == "Assigning" ||
      group.state == "Reconciling") {
    return absl::StrCat("Warning: Consumer group '", group.group, "' is rebalancing.");
  }
  return "";
}

}  // namespace quorate::cli
