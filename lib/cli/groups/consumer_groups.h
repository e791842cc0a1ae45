// File: cli/groups/consumer_groups.h
//
// The parts of `quorate consumer-groups`: its parsed flags, and one function for each action. Each returns the exit
// code.
#ifndef QUORATE_CLI_GROUPS_CONSUMER_GROUPS_H_
#define QUORATE_CLI_GROUPS_CONSUMER_GROUPS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "cli/common/connection.h"
#include "cli/common/output.h"

namespace quorate::cli {

struct GroupsArgs {
  ConnectionArgs connection;
  OutputFormat format = OutputFormat::kHuman;
  bool list = false, describe = false, remove = false, delete_offsets = false, reset_offsets = false;
  std::vector<std::string> groups;
  bool all_groups = false;
  // The options of --list and --describe.
  bool members = false, offsets = false, verbose = false;
  bool state = false;
  std::string states;  // --list --state stable,empty
  // The scope of --delete-offsets and --reset-offsets.
  std::vector<std::string> topics;
  bool all_topics = false;
  // The target of a reset: one of these.
  bool to_earliest = false, to_latest = false, to_current = false;
  std::optional<int64_t> to_offset, shift_by;
  std::string to_datetime, by_duration, from_file;
  bool execute = false, dry_run = false, export_csv = false;
};

// Describes a conflict between the arguments; empty if there is none.
std::string GroupsMisuse(const GroupsArgs& args);

// The groups that the arguments select: those named, or all.
absl::StatusOr<std::vector<std::string>> SelectGroups(const GroupsArgs& args, AdminClient& admin);

// Resolves "mail" to all its partitions, and "mail:0,2" to these. The error names a missing topic or partition.
absl::StatusOr<std::vector<TopicPartition>> SelectPartitions(const std::vector<std::string>& topics,
                                                             AdminClient& admin);

int ResetOffsets(const GroupsArgs& args, const Context& context, AdminClient& admin);   // group_reset.cc
int DeleteOffsets(const GroupsArgs& args, const Context& context, AdminClient& admin);  // group_reset.cc

}  // namespace quorate::cli

#endif  // QUORATE_CLI_GROUPS_CONSUMER_GROUPS_H_
