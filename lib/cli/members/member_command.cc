// `quorate member` lists and sets the voters of running processes, and inspects and recovers stopped ones. The process
// or its directory says whether it is a member, a host, an instance or a broker.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "cli/admin/partitions_command.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/members/host_recovery.h"
#include "cli/members/voter_commands.h"
#include "cli/storage/storage_recovery.h"
#include "quorate/stopped_host.h"

namespace quorate::cli {
namespace {

struct SurvivorArgs {
  std::vector<std::string> paths;
  std::string group;
  RecoveryArgs recovery;
  // A Raft topic's partitions are recovered while their instances run.
  std::string topic;
  ConnectionArgs connection;
};

int RunOnSurvivors(const SurvivorArgs& args, bool recovers, const Context& context) {
  if (!args.topic.empty()) return RecoverTopic(args.connection, args.topic, args.recovery.execute, context);
  const bool names_nodes = !args.recovery.configs.empty() || args.recovery.env;
  if (names_nodes == !args.paths.empty())
    return Fail(context, "name the survivors either by their directories, or with --config or --env");
  const auto is_host = [&context](const std::string& path) { return IsHostDirectory(path, context.files); };
  if (std::ranges::any_of(args.paths, is_host)) {
    return recovers ? RunHostRecovery(args.paths, args.group, args.recovery, context)
                    : RunHostInspection(args.paths, args.group, context);
  }
  if (!args.group.empty()) return Fail(context, "--group is for the directory of a host, and this is none");
  return recovers ? RunRecovery(args.paths, args.recovery, context) : RunInspection(args.paths, args.recovery, context);
}

void AddGroupOption(CLI::App* command, std::string* group) {
  command->add_option("--group", *group, "A host's group, by its name or id")->type_name("NAME");
}

void AddVoterCommands(CLI::App* member, Context* context) {
  auto args = std::make_shared<VoterArgs>();
  CLI::App* list = member->add_subcommand("list", "Show the voters and observers of running processes");
  list->footer(
      "The voters are those of QuorumMember nodes, of a group of a QuorumHost, or a cluster's controllers.\n"
      "Without --group, the command shows all groups of each QuorumHost that you name.");
  CLI::App* set = member->add_subcommand("set", "Add and remove voters, one at a time, until they are these");
  set->footer("After an error, you can repeat the command. It moves no broker's replicas.");
  for (CLI::App* command : {list, set}) {
    AddConnectionOptions(command, &args->connection);
    AddGroupOption(command, &args->group);
  }
  AddOutputOption(list, &args->format);
  set->get_option("--timeout-ms")->description("How long to try, which includes the newcomers' copies [60000]");
  set->add_option("members", args->members, "All voters; start the new ones first")
      ->type_name("ID@HOST:PORT,...")
      ->required();
  set->add_flag("--dry-run", args->dry_run, "Only check the list");
  list->callback([args, context] { context->exit_code = RunMemberList(*args, *context); });
  set->callback([args, context] { context->exit_code = RunMemberSet(*args, *context); });
}

void AddSurvivorCommands(CLI::App* member, Context* context) {
  auto args = std::make_shared<SurvivorArgs>();
  CLI::App* inspect = member->add_subcommand("inspect", "Show and compare the logs of stopped processes");
  CLI::App* recover =
      member->add_subcommand("recover", "After losing most voters: form a new quorum from the survivors");
  recover->footer(
      "The nodes must be stopped, except with --topic. Without --execute or --rejoin, the command only shows what\n"
      "would be lost. Given several survivors, it picks the best log, and makes the others rejoin. On a\n"
      "QuorumHost, a rejoin erases the replica, so it is always a command of its own.");
  for (CLI::App* command : {inspect, recover}) {
    command->add_option("directories", args->paths, "Each survivor's storage.path, or its metadata directory")
        ->type_name("DIR");
    AddGroupOption(command, &args->group);
    AddSurvivorConfigs(command, &args->recovery);
  }
  AddRecoveryOptions(recover, &args->recovery);
  CLI::Option* topic =
      recover->add_option("--topic", args->topic, "Instead, recover this Raft topic's partitions on running instances")
          ->type_name("NAME")
          ->excludes("directories", "--group", "--config", "--env", "--rejoin", "--other-brokers");
  AddConnectionOptions(recover, &args->connection);
  for (const char* name : {"--bootstrap-server", "--bootstrap-controller", "--command-config", "--timeout-ms"})
    recover->get_option(name)->needs(topic);
  inspect->callback([args, context] { context->exit_code = RunOnSurvivors(*args, /*recovers=*/false, *context); });
  recover->callback([args, context] { context->exit_code = RunOnSurvivors(*args, /*recovers=*/true, *context); });
}

}  // namespace

void AddMemberCommand(CLI::App* app, Context* context) {
  CLI::App* member = app->add_subcommand("member", "List and set the voters; inspect and recover a quorum's survivors");
  member->require_subcommand(1);
  AddVoterCommands(member, context);
  AddSurvivorCommands(member, context);
}

}  // namespace quorate::cli
