// `quorate backup` creates, verifies and restores backups. There are three kinds: the state of a member or of a host's
// group, a Raft topic of instances, and a stopped node's directories. The process or the backup says which it is.
#include <CLI/CLI.hpp>
#include <memory>
#include <ostream>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/admin/partitions_command.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/members/running_process.h"
#include "cli/server/node_config.h"
#include "quorate/backup.h"
#include "quorate/cluster_name.h"
#include "quorate/node_backup.h"
#include "quorate/raft_topics_admin.h"
#include "quorate/stopped_host.h"

namespace quorate::cli {
namespace {

struct BackupArgs {
  std::string backup;
  ConnectionArgs connection;
  ConfigArgs node;
  std::string group;
  std::string topic;
  RestoreOptions member;
  GroupRestoreOptions of_group;
  TopicRestoreOptions of_topic;  // `alone` holds for a creation too

  [[nodiscard]] bool names_node() const { return !node.config.empty() || node.env; }
};

std::string CreationText(absl::Time time) { return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", time, absl::UTCTimeZone()); }

// The general remedies are those of a broker's directories, so failures get none.
int ShowBackup(const absl::StatusOr<BackupInfo>& backup, absl::string_view verdict, const Context& context) {
  if (!backup.ok()) return Fail(context, backup.status().message());
  *context.out << "Cluster id: " << backup->cluster_id.ToString() << "\nHistory:    " << backup->history.ToString()
               << "\nPosition:   offset " << backup->position.end.value() << " in epoch "
               << backup->position.epoch.value() << "\nCreated:    " << CreationText(backup->created)
               << "\nState:      " << (backup->is_database ? "a database, " : "a snapshot, ") << backup->bytes
               << " bytes\nConfirmed:  "
               << (backup->is_confirmed  ? "yes, a majority of the voters had this state"
                   : backup->is_database ? "no, a majority of the voters did not show this state"
                                         : "no, only databases are compared before a backup")
               << '\n'
               << verdict << '\n';
  return kExitOk;
}

int ShowNodeBackup(const absl::StatusOr<NodeBackupInfo>& backup, absl::string_view verdict, const Context& context) {
  if (!backup.ok()) return Fail(context, backup.status().message());
  *context.out << "Cluster id: " << backup->cluster_id.ToString() << "\nNode:       " << backup->node.value()
               << "\nCreated:    " << CreationText(backup->created) << "\nState:      the node's "
               << backup->directories << " directory(s), " << backup->bytes << " bytes\n"
               << verdict << '\n';
  return kExitOk;
}

// The file `topic` is the index of BackUpTopic (docs/internals/formats/backup.md).
bool IsTopicBackup(const std::string& backup, const Context& context) {
  return context.files->Exists(backup + "/topic").value_or(false);
}

int CreateBackup(const BackupArgs& args, const Context& context) {
  constexpr absl::string_view kComplete = "The backup is complete.";
  if (args.names_node()) {
    const absl::StatusOr<NodeOptions> options = ReadNodeOptions(context, args.node);
    if (!options.ok()) return Fail(context, options.status());
    const absl::StatusOr<NodeBackupInfo> backup = BackUpNode(*options, args.backup, context.files);
    if (ReasonOf(backup.status()) == Reason::kInUse)
      return Fail(context, backup.status().message(), "Stop the node while its directories are copied");
    return ShowNodeBackup(backup, kComplete, context);
  }
  const absl::StatusOr<RunningProcess> process = ReachProcess(context, args.connection, args.group);
  if (!process.ok()) return FailOnProcess(context, process.status());
  if (process->embedded != nullptr) {
    if (!args.topic.empty()) return Fail(context, "--topic is for instances, and this server is a member or a host");
    if (process->is_host && args.group.empty()) return FailOnProcess(context, NeedsGroup());
    return ShowBackup(process->embedded->BackUp(args.backup, process->group), kComplete, context);
  }
  if (args.topic.empty()) {
    return Fail(context, "this server is no member or host that has the option admin",
                "For instances, name a Raft topic with --topic. For a broker, stop it, and pass its file as --config");
  }
  const auto admin = ConnectToInstances(context, args.connection);
  if (!admin.ok()) return Fail(context, admin.status());
  return ShowTopicBackup(
      BackUpTopic(**admin, args.topic, args.backup, {.files = context.files, .alone = args.of_topic.alone}), kComplete,
      context);
}

int VerifyAnyBackup(const std::string& backup, const Context& context) {
  constexpr absl::string_view kIntact = "The backup is intact.";
  if (IsNodeBackup(backup, context.files))
    return ShowNodeBackup(VerifyNodeBackup(backup, context.files), kIntact, context);
  if (IsTopicBackup(backup, context))
    return ShowTopicBackup(VerifyTopicBackup(backup, context.files), kIntact, context);
  return ShowBackup(VerifyBackup(backup, context.files), kIntact, context);
}

int RestoreNodeBackup(const BackupArgs& args, const Context& context) {
  if (!args.names_node()) return Fail(context, "this is a node's backup: pass that node's file as --config, or --env");
  const absl::StatusOr<NodeOptions> options = ReadNodeOptions(context, args.node);
  if (!options.ok()) return Fail(context, options.status());
  const std::string next = args.node.env ? "--env" : absl::StrCat("--config ", ReadableText(args.node.config));
  return ShowNodeBackup(RestoreNode(args.backup, *options, context.files),
                        absl::StrCat("The directories are restored. The node starts only after a recovery, so restore "
                                     "the other nodes, and then run: quorate member recover ",
                                     next),
                        context);
}

int RestoreTopicBackup(const BackupArgs& args, const Context& context) {
  if (args.topic.empty()) return Fail(context, "this is a topic's backup: pass --topic and --bootstrap-server");
  const auto admin = ConnectToInstances(context, args.connection);
  if (!admin.ok()) return Fail(context, admin.status());
  return ShowTopicBackup(RestoreTopic(**admin, args.topic, args.backup, args.of_topic), "The topic is restored.",
                         context);
}

int RestoreGroupBackup(const BackupArgs& args, const Context& context) {
  if (args.group.empty()) return FailOnProcess(context, NeedsGroup());
  const absl::StatusOr<ClusterId> group = ParseClusterId(args.group);
  if (!group.ok()) return Fail(context, group.status().message());
  const absl::StatusOr<std::unique_ptr<StoppedHost>> host = StoppedHost::Open(args.member.path, context.files);
  if (!host.ok()) return Fail(context, host.status().message());
  if (!args.member.cluster_name.empty() && args.member.cluster_name != (*host)->cluster_name())
    return Fail(context, absl::StrCat(args.member.path, " belongs to the cluster '", (*host)->cluster_name(), "'"));
  const absl::StatusOr<uint32_t> generation = (*host)->RestoreGroup(*group, args.backup, args.of_group);
  if (ReasonOf(generation.status()) == Reason::kInUse)
    return Fail(context, generation.status().message(), "To give up every write since the backup, add --replace");
  if (!generation.ok()) return Fail(context, generation.status().message());
  *context.out << "Host " << (*host)->id().value() << " is the only voter of generation " << *generation
               << " of the group. Move the group's database away, if it has one, and start the host.\n"
               << "Then add the other voters, which drop their old replicas: quorate member set LIST --group="
               << group->ToString() << '\n';
  return kExitOk;
}

int RestoreAnyBackup(const BackupArgs& args, const Context& context) {
  if (IsNodeBackup(args.backup, context.files)) return RestoreNodeBackup(args, context);
  if (IsTopicBackup(args.backup, context)) return RestoreTopicBackup(args, context);
  if (args.member.path.empty()) {
    const absl::Status usable = VerifyBackup(args.backup, context.files).status();
    return Fail(context, usable.ok() ? "this is a member's or a group's backup: pass its storage.path as --to"
                                     : usable.message());
  }
  if (IsHostDirectory(args.member.path, context.files)) return RestoreGroupBackup(args, context);
  if (!args.group.empty()) {
    return Fail(context, absl::StrCat("no host has run on ", args.member.path),
                "Start the host once on its empty directory, and stop it");
  }
  RestoreOptions options = args.member;
  options.files = context.files;
  return ShowBackup(Restore(args.backup, options),
                    "The directory is prepared. Start all members, with empty databases and their usual options.",
                    context);
}

// The options that say whose backup it is.
void AddOwnerOptions(CLI::App* command, BackupArgs* args) {
  AddConnectionOptions(command, &args->connection);
  AddConfigOptions(command, &args->node);
  command->add_option("--group", args->group, "A host's group, by its name or id")->type_name("NAME");
  command->add_option("--topic", args->topic, "A Raft topic of instances")->type_name("NAME")->excludes("--group");
  command->add_flag("--alone", args->of_topic.alone, "Leave out the topics that it exchanges messages with")
      ->needs("--topic");
  for (const char* name : {"--config", "--env"})
    command->get_option(name)->excludes("--group", "--topic", "--bootstrap-server", "--bootstrap-controller");
}

}  // namespace

void AddBackupCommand(CLI::App* app, Context* context) {
  CLI::App* backup = app->add_subcommand("backup", "Create, verify and restore backups");
  backup->require_subcommand(1);
  auto args = std::make_shared<BackupArgs>();

  CLI::App* create =
      backup->add_subcommand("create", "Copy the state of a running member, group or Raft topic, or a stopped node");
  create->footer(
      "For a QuorumMember, --bootstrap-server is enough. Add --group for a group of a QuorumHost, or --topic for\n"
      "sharded state. These nodes must run. A broker or controller must be stopped, and --config or --env names\n"
      "it.");
  create->add_option("backup", args->backup, "A new directory on this machine")->type_name("DIR")->required();
  AddOwnerOptions(create, args.get());
  create->callback([args, context] { context->exit_code = CreateBackup(*args, *context); });

  CLI::App* verify = backup->add_subcommand("verify", "Read a whole backup, and show what it holds");
  verify->footer("Exits with 1 if the backup is unusable.");
  verify->add_option("backup", args->backup, "The backup")->type_name("DIR")->required();
  verify->callback([args, context] { context->exit_code = VerifyAnyBackup(args->backup, *context); });

  CLI::App* restore = backup->add_subcommand(
      "restore", "Prepare a stopped member, group or node from a backup, or create a Raft topic");
  restore->footer(
      "For a QuorumMember, stop the node, and give an empty directory to --to. For a group of a QuorumHost, stop\n"
      "one node, and give its directory to --to. For sharded state, the nodes must run and lack the --topic. A\n"
      "broker or controller must be stopped, with empty directories, and --config or --env names it.\n\n"
      "The command reads the whole backup, and exits with 1 if it is unusable.");
  restore->add_option("backup", args->backup, "The backup")->type_name("DIR")->required();
  AddOwnerOptions(restore, args.get());
  restore->add_option("--to", args->member.path, "The member's or the host's storage.path")
      ->type_name("DIR")
      ->excludes("--config", "--env", "--topic", "--bootstrap-server", "--bootstrap-controller");
  restore->add_option("--cluster-name", args->member.cluster_name, "Refuse unless this is its cluster_name")
      ->type_name("NAME")
      ->needs("--to");
  restore->add_flag("--replace", args->of_group.replace, "Erase this host's replica of the group")->needs("--group");
  restore->add_option("--generation", args->of_group.generation, "Above the group's on all hosts [this host's + 1]")
      ->type_name("N")
      ->transform(WholeNumber(1, UINT32_MAX))
      ->needs("--group");
  args->of_topic.files = context->files;
  restore->add_flag("--partial", args->of_topic.partial, "Let the partitions that the backup lacks begin empty")
      ->needs("--topic");
  restore->add_option("--replication-factor", args->of_topic.replicas, "Instead of the backup's")
      ->type_name("N")
      ->transform(WholeNumber(1, INT16_MAX))
      ->needs("--topic");
  restore->callback([args, context] { context->exit_code = RestoreAnyBackup(*args, *context); });
}

}  // namespace quorate::cli
