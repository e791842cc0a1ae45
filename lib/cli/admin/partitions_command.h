// File: cli/admin/partitions_command.h
//
// The parts of `quorate partitions` that `quorate backup` and `quorate member` use for a Raft topic.
#ifndef QUORATE_CLI_ADMIN_PARTITIONS_COMMAND_H_
#define QUORATE_CLI_ADMIN_PARTITIONS_COMMAND_H_

#include <string>

#include "cli/common/connection.h"
#include "quorate/raft_topics_admin.h"

namespace quorate::cli {

int ShowTopicBackup(const absl::StatusOr<TopicBackupInfo>& backup, absl::string_view verdict, const Context& context);
int RecoverTopic(const ConnectionArgs& connection, const std::string& topic, bool execute, const Context& context);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_ADMIN_PARTITIONS_COMMAND_H_
