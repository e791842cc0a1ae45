// The subcommands about the cluster as a whole, beside those of cli/commands.h.
#ifndef QUORATE_CLI_CLUSTER_COMMANDS_H_
#define QUORATE_CLI_CLUSTER_COMMANDS_H_

#include "cli/common/context.h"

namespace CLI {
class App;
}  // namespace CLI

namespace quorate::cli {

void AddBrokerApiVersionsCommand(CLI::App* app, Context* context);  // broker_api_versions_command.cc
void AddBrokersCommand(CLI::App* app, Context* context);            // brokers_command.cc
void AddClusterCommand(CLI::App* app, Context* context);            // cluster_command.cc
void AddLeaderElectionCommand(CLI::App* app, Context* context);     // leader_election_command.cc

}  // namespace quorate::cli

#endif  // QUORATE_CLI_CLUSTER_COMMANDS_H_
