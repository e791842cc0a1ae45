// The commands that plan a reassignment, start it and wait for it: `brokers decommission`, `cluster rebalance` and
// `topics --alter --replication-factor`.
//
// The commands keep no state. They start all moves at once, so the cluster completes the moves even if the command is
// interrupted. If the user runs a command again, its plan assumes that the moves in progress will succeed. The command
// then also waits for those moves.
#ifndef QUORATE_CLI_ADMIN_REPLICA_MOVES_H_
#define QUORATE_CLI_ADMIN_REPLICA_MOVES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cli/common/connection.h"
#include "cli/common/context.h"
#include "cli/common/output.h"

namespace quorate::cli {

struct MoveOptions {
  bool dry_run = false;
  std::optional<int64_t> throttle = {};
};
// Adds --dry-run and --throttle.
void AddMoveOptions(CLI::App* command, MoveOptions* options);

// `connection` and `format` hold the options of the parent command `brokers`, and must outlive it. The subcommand
// shares these options, so the user may give each of them before or after the word `decommission`.
void AddDecommissionCommand(CLI::App* brokers, ConnectionArgs* connection, OutputFormat* format, Context* context);
void AddRebalanceCommand(CLI::App* cluster, Context* context);

// Returns the exit code.
int ChangeReplicationFactor(const std::vector<std::string>& topics, size_t factor, const MoveOptions& options,
                            OutputFormat format, AdminClient& admin, const Context& context);

// Builds the warning that is shown after `broker` has been unregistered. The warning lists the partitions that still
// have a replica on that broker. Returns an empty string if `topics` has no replica on that broker.
std::string DescribeStranded(NodeId broker, const std::vector<TopicDescription>& topics);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_ADMIN_REPLICA_MOVES_H_
