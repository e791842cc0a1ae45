// File: cli/groups/groups_text.h
//
// Prints consumer groups as the tables of Kafka's tool, or as JSON with the same content. On a terminal each lag has a
// bar beside it, so that a partition that falls behind stands out.
//
// Pure functions.
#ifndef QUORATE_CLI_GROUPS_GROUPS_TEXT_H_
#define QUORATE_CLI_GROUPS_GROUPS_TEXT_H_

#include <cstdint>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorate/admin_client.h"

namespace quorate::cli {

// Columns as Kafka's tool for groups aligns them: at least 15 wide, a blank between them.
void PrintColumns(std::ostream& out, std::vector<std::vector<std::string>> rows);

// One partition that a group has read, or is assigned.
struct GroupPosition {
  TopicPartition partition;
  std::optional<int64_t> committed = {};
  std::optional<int64_t> end = {};
  const GroupMemberDescription* member = nullptr;  // null: unassigned
  std::optional<int64_t> leader_epoch = {};        // of the committed offset

  // The number of unread records; nullopt if either offset is unknown.
  [[nodiscard]] std::optional<int64_t> lag() const;
};

enum class Bars { kNone, kAscii, kBlocks };
// A bar for `value`, where `most` has the full `width`. Any nonzero value is visible.
std::string Bar(int64_t value, int64_t most, int width, Bars bars);

void PrintPositions(std::ostream& out, const std::string& group, const std::vector<GroupPosition>& positions,
                    bool verbose, Bars bars);
void PrintMembers(std::ostream& out, const GroupDescription& group, bool verbose);
void PrintState(std::ostream& out, const GroupDescription& group, bool verbose);

// A group's whole description as JSON; `positions` is null if they weren't requested.
std::string GroupAsJson(const GroupDescription& group, const std::vector<GroupPosition>* positions);

// The remark that Kafka's tool prints beside a group's table; empty for a stable group.
std::string StateRemark(const GroupDescription& group);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_GROUPS_GROUPS_TEXT_H_
