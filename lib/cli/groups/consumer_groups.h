// File: cli/groups/consumer_groups.h
//
// Declares the parsed flags of `quorate consumer-groups` and `share-groups`, and the functions that their files share.
#ifndef QUORATE_CLI_GROUPS_CONSUMER_GROUPS_H_
#define QUORATE_CLI_GROUPS_CONSUMER_GROUPS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "cli/common/connection.h"
#include "cli/common/output.h"
#include "quorate/admin_client.h"
#include "quorate/record.h"

namespace quorate::cli {

struct GroupsArgs {
  bool shares = false;  // the command is share-groups
  ConnectionArgs connection;
  OutputFormat format = OutputFormat::kHuman;
  bool list = false, describe = false, remove = false, delete_offsets = false, reset_offsets = false;
  std::vector<std::string> groups;
  bool all_groups = false;
  // The options of --list and --describe.
  bool members = false, offsets = false, verbose = false;
  bool state = false;
  std::string states;  // for --list, the value of --state, such as "stable,empty"
  // The topics that --delete-offsets and --reset-offsets apply to.
  std::vector<std::string> topics;
  bool all_topics = false;
  // Where --reset-offsets moves the offsets to. Exactly one of the following eight fields must be set.
  bool to_earliest = false, to_latest = false, to_current = false;
  std::optional<int64_t> to_offset, shift_by;
  std::string to_datetime, by_duration, from_file;
  bool execute = false, dry_run = false, export_csv = false;
};

// Returns an error message if the arguments conflict, or else an empty string.
std::string GroupsMisuse(const GroupsArgs& args);

struct GroupSelection {
  std::vector<std::string> names = {};
  int exit_code = kExitOk;  // kExitFailure if the list for --all-groups may be incomplete
};

// Returns the groups named by --group, or all groups of the command's type for --all-groups.
absl::StatusOr<GroupSelection> SelectGroups(const GroupsArgs& args, const Context& context, AdminClient& admin);

inline absl::StatusOr<std::vector<GroupDescription>> DescribeSelected(const GroupsArgs& args, AdminClient& admin,
                                                                      const GroupSelection& groups) {
  return args.shares ? admin.DescribeShareGroups(groups.names) : admin.DescribeGroups(groups.names);
}

// Resolves "mail" to all its partitions, and "mail:0,2" to partitions 0 and 2. If a topic or partition doesn't exist,
// returns an error that names it.
absl::StatusOr<std::vector<TopicPartition>> SelectPartitions(const std::vector<std::string>& topics,
                                                             AdminClient& admin);

// These functions return the exit code.
int ResetOffsets(const GroupsArgs& args, const Context& context, AdminClient& admin);        // offset_reset.cc
int DeleteOffsets(const GroupsArgs& args, const Context& context, AdminClient& admin);       // offset_reset.cc
int DeleteShareOffsets(const GroupsArgs& args, const Context& context, AdminClient& admin);  // offset_reset.cc

// ---- Groups text ----------------------------------------------------------------------------------------------------
//
// Prints consumer groups in the table format of Kafka's tool, or as JSON with the same content. On a terminal, each lag
// is also drawn as a bar, which makes lagging partitions easy to spot.
//
// The functions keep no state and have no side effects.

// Aligns columns as kafka-consumer-groups.sh does: at least 15 characters wide, with a space between them.
void PrintColumns(std::ostream& out, std::vector<std::vector<std::string>> rows);

// A group's position in one partition. The partition is assigned to a member, has a committed offset, or both.
struct GroupPosition {
  TopicPartition partition;
  std::optional<int64_t> committed = {};
  std::optional<int64_t> end = {};
  const GroupMemberDescription* member = nullptr;  // null if the partition is unassigned
  std::optional<int64_t> leader_epoch = {};        // the committed offset's leader epoch

  // The number of unread records; nullopt if either offset is unknown.
  [[nodiscard]] std::optional<int64_t> lag() const;
};

enum class Bars { kNone, kAscii, kBlocks };
// Returns a bar whose length is proportional to `value`. If `value` equals `most`, the bar has `width` characters. Even
// the smallest positive value gets a visible bar.
std::string Bar(int64_t value, int64_t most, int width, Bars bars);

void PrintPositions(std::ostream& out, const std::string& group, const std::vector<GroupPosition>& positions,
                    bool verbose, Bars bars);
void PrintMembers(std::ostream& out, const GroupDescription& group, bool verbose);
void PrintState(std::ostream& out, const GroupDescription& group, bool verbose);

// The tables of kafka-share-groups.sh.
void PrintShareOffsets(std::ostream& out, const std::string& group, const std::vector<ShareGroupOffset>& offsets,
                       bool verbose);
void PrintShareMembers(std::ostream& out, const GroupDescription& group, bool verbose);
void PrintShareState(std::ostream& out, const GroupDescription& group, bool verbose);
std::string ShareOffsetsAsJson(const std::vector<ShareGroupOffset>& offsets);

// A group's whole description as JSON; `positions` is null if the offsets weren't requested.
std::string GroupAsJson(const GroupDescription& group, const std::vector<GroupPosition>* positions);

// Returns the remark that Kafka's tool prints about a group's state, such as "Consumer group 'a' has no active
// members." Returns an empty string for a stable group.
std::string StateRemark(const GroupDescription& group);

// ---- Offset reset ---------------------------------------------------------------------------------------------------
//
// Parses the target of --reset-offsets: a time, a duration, or a file of offsets that --export wrote.
//
// The functions keep no state and have no side effects.

// Parses a time such as "2026-12-23T00:15:48.123". As in Kafka, the time is in UTC unless it ends with a zone such as
// "+01:00". The seconds may be left out.
absl::StatusOr<absl::Time> ParseDateTime(const std::string& text, const std::string& option);

// Parses an ISO 8601 duration, as Kafka does: "P7D", "PT1H30M", "P1DT0.5S".
absl::StatusOr<absl::Duration> ParseIsoDuration(const std::string& text, const std::string& option);

using Offsets = std::map<TopicPartition, int64_t>;
using GroupOffsets = std::map<std::string, Offsets>;

// Parses lines of the form "group,topic,partition,offset". If `group` is given, a line may omit the group. The first
// line may be a header, and semicolons or tabs may replace the commas. Fails if two lines have the same group, topic
// and partition.
absl::StatusOr<GroupOffsets> ParseOffsetFile(const std::string& text, const std::string& path,
                                             const std::optional<std::string>& group);
// Formats the offsets for --export, in the format that ParseOffsetFile reads. If `named` is true, each line begins with
// the group's name.
std::string OffsetsAsCsv(const GroupOffsets& groups, bool named);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_GROUPS_CONSUMER_GROUPS_H_
