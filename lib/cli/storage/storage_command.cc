// quorate storage: kafka-storage.sh. Makes ids, formats data directories, shows what they hold.
#include <CLI/CLI.hpp>
#include <memory>
#include <string>
#include <vector>

#include "cli/commands.h"
#include "cli/common/output.h"
#include "cli/storage/release_versions.h"
#include "cli/storage/storage_format.h"
#include "cli/storage/storage_import.h"
#include "cli/storage/storage_info.h"
#include "cli/storage/storage_recovery.h"

namespace quorate::cli {

namespace {

void AddFormat(CLI::App* storage, Context* context) {
  CLI::App* command = storage->add_subcommand("format", "Prepare a node's data directories for their first start");
  auto args = std::make_shared<FormatArgs>();
  command->add_option("-c,--config", args->config, "The node's properties file")->type_name("FILE")->required();
  command->add_option("-t,--cluster-id", args->cluster_id, "The cluster's id, from quorate storage random-uuid")
      ->type_name("ID")
      ->required();
  command->add_flag("-g,--ignore-formatted", args->ignore_formatted, "Leave formatted directories as they are");
  command->add_flag("-s,--standalone", args->standalone, "Start a dynamic quorum with this controller alone");
  command
      ->add_option("-I,--initial-controllers", args->initial_controllers,
                   "Start a dynamic quorum with these controllers: the same list on each of them")
      ->type_name("ID@HOST:PORT:DIRECTORY_ID,...");
  command->add_flag("-N,--no-initial-controllers", args->no_initial_controllers,
                    "A controller that will be added to a quorum which exists");
  command
      ->add_option("-r,--release-version", args->versions.release,
                   "A release of Kafka; every cluster has the features of one")
      ->type_name("RELEASE");
  command->add_option("-f,--feature", args->versions.features, "The level of a feature; once for each")
      ->type_name("FEATURE=LEVEL")
      ->allow_extra_args(false);
  command->callback([args, context] { context->exit_code = RunStorageFormat(*args, *context); });
}

void AddInfo(CLI::App* storage, Context* context) {
  CLI::App* command = storage->add_subcommand("info", "Show what a node's data directories hold");
  auto args = std::make_shared<InfoArgs>();
  command->add_option("-c,--config", args->config, "The node's properties file")->type_name("FILE")->required();
  AddOutputOption(command, &args->format);
  command->callback([args, context] { context->exit_code = RunStorageInfo(*args, *context); });
}

void AddVersions(CLI::App* storage, Context* context) {
  CLI::App* mapping = storage->add_subcommand("version-mapping", "Show the levels of all features at a release");
  auto release = std::make_shared<std::string>();
  mapping->add_option("-r,--release-version", *release, "The release; else the newest one")->type_name("RELEASE");
  mapping->callback([release, context] { context->exit_code = RunVersionMapping(*release, *context); });
  CLI::App* dependencies = storage->add_subcommand("feature-dependencies", "Show what levels of features depend on");
  auto features = std::make_shared<std::vector<std::string>>();
  dependencies->add_option("-f,--feature", *features, "Which ones; once for each")
      ->type_name("FEATURE=LEVEL")
      ->allow_extra_args(false)
      ->required();
  dependencies->callback([features, context] { context->exit_code = RunFeatureDependencies(*features, *context); });
}

void AddImport(CLI::App* storage, Context* context) {
  CLI::App* command = storage->add_subcommand(
      "import-partition", "Take a partition's records over from a Kafka broker; both it and this node are stopped");
  auto args = std::make_shared<ImportArgs>();
  command->add_option("directory", args->directory, "The partition's directory in log.dirs of the Kafka broker")
      ->type_name("DIRECTORY")
      ->required();
  command->add_option("-c,--config", args->config, "The node's properties file")->type_name("FILE")->required();
  command->add_option("--topic", args->topic, "The topic here, which exists")->type_name("NAME")->required();
  command->add_option("--partition", args->partition, "Its partition, which has never had a record")
      ->type_name("N")
      ->check(CLI::NonNegativeNumber)
      ->required();
  command->callback([args, context] { context->exit_code = RunStorageImport(*args, *context); });
}

void AddRecovery(CLI::App* storage, Context* context) {
  CLI::App* command = storage->add_subcommand(
      "recover-quorum", "After a lost majority: show what stopped survivors hold, and form a new quorum from the best");
  auto args = std::make_shared<RecoveryArgs>();
  command->add_option("-c,--config", args->configs, "A survivor's properties file; once for each on this machine")
      ->type_name("FILE")
      ->allow_extra_args(false)
      ->required();
  command->add_option("--other-brokers", args->other_brokers, "Brokers on other machines that still have their disks")
      ->type_name("ID,...")
      ->delimiter(',');
  CLI::Option* execute = command->add_flag("--execute", args->execute, "Form the new quorum, and accept the loss");
  command->add_option("--rejoin", args->rejoin_epoch, "Let these survivors join the quorum that --execute formed")
      ->type_name("EPOCH")
      ->check(CLI::PositiveNumber)
      ->excludes(execute);
  command->callback([args, context] { context->exit_code = RunStorageRecovery(*args, *context); });
}

}  // namespace

void AddStorageCommand(CLI::App* app, Context* context) {
  CLI::App* storage =
      app->add_subcommand("storage", "Make ids, format and look at data directories (kafka-storage.sh)");
  storage->require_subcommand(1);
  storage->add_subcommand("random-uuid", "Print a fresh id, for a cluster or a directory")->callback([context] {
    *context->out << NewUuid(context->random).ToString() << '\n';
    context->exit_code = kExitOk;
  });
  AddFormat(storage, context);
  AddInfo(storage, context);
  AddVersions(storage, context);
  AddImport(storage, context);
  AddRecovery(storage, context);
}

}  // namespace quorate::cli
