// Every subcommand of the program. Each adds itself to the command line; when it was chosen it runs during
// parsing and leaves its exit code in the context, which outlives `app`.
//
// One file per subcommand implements one of these. Adding a tool of Kafka's is: a function here, a file, and a
// line and its name in program.cc.
#ifndef QUORATE_CLI_COMMANDS_H_
#define QUORATE_CLI_COMMANDS_H_

#include "cli/common/context.h"

namespace CLI {
class App;
}  // namespace CLI

namespace quorate::cli {

void AddServerCommand(CLI::App* app, Context* context);              // server_command.cc
void AddDevCommand(CLI::App* app, Context* context);                 // dev_command.cc
void AddHealthCommand(CLI::App* app, Context* context);              // health_command.cc
void AddStorageCommand(CLI::App* app, Context* context);             // storage_command.cc
void AddMetadataQuorumCommand(CLI::App* app, Context* context);      // metadata_quorum_command.cc
void AddConfigsCommand(CLI::App* app, Context* context);             // configs_command.cc
void AddAclsCommand(CLI::App* app, Context* context);                // acls_command.cc
void AddTopicsCommand(CLI::App* app, Context* context);              // topics_command.cc
void AddBrokerApiVersionsCommand(CLI::App* app, Context* context);   // broker_api_versions_command.cc
void AddBrokersCommand(CLI::App* app, Context* context);             // brokers_command.cc
void AddClusterCommand(CLI::App* app, Context* context);             // cluster_command.cc
void AddFeaturesCommand(CLI::App* app, Context* context);            // features_command.cc
void AddLeaderElectionCommand(CLI::App* app, Context* context);      // leader_election_command.cc
void AddReassignPartitionsCommand(CLI::App* app, Context* context);  // reassign_partitions_command.cc
void AddTransactionsCommand(CLI::App* app, Context* context);        // transactions_command.cc
void AddLogDirsCommand(CLI::App* app, Context* context);             // log_dirs_command.cc
void AddGetOffsetsCommand(CLI::App* app, Context* context);          // get_offsets_command.cc
void AddDeleteRecordsCommand(CLI::App* app, Context* context);       // delete_records_command.cc
void AddConsumerGroupsCommand(CLI::App* app, Context* context);      // consumer_groups_command.cc
void AddShareGroupsCommand(CLI::App* app, Context* context);         // consumer_groups_command.cc
void AddMigrateCommand(CLI::App* app, Context* context);             // migrate_command.cc
void AddBackupCommand(CLI::App* app, Context* context);              // backup_command.cc
void AddPartitionsCommand(CLI::App* app, Context* context);          // partitions_command.cc
void AddMemberCommand(CLI::App* app, Context* context);              // member_command.cc

// The imports and the export of `quorate storage`.
void AddTransferCommands(CLI::App* storage, Context* context);  // transfer_commands.cc

// With librdkafka only.
void AddConsoleProducerCommand(CLI::App* app, Context* context);  // console_producer_command.cc
void AddConsoleConsumerCommand(CLI::App* app, Context* context);  // console_consumer_command.cc

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMANDS_H_
