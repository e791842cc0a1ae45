// `quorate migrate` is the first half of a move from Kafka. It copies everything but the records from the running
// Kafka. `quorate storage import-log-dirs` is the second half.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cli/commands.h"
#include "cli/common/connection.h"
#include "cli/migrate/names.h"
#include "cli/migrate/source_cluster.h"
#include "cli/migrate/target_cluster.h"
#include "quorate/text.h"

namespace quorate::cli {
namespace {

struct MigrateArgs {
  ConnectionArgs connection;
  std::string from;
  std::string from_config;
  std::vector<std::string> broker_map;
  std::vector<std::string> excluded_topics;
  bool skip_acls = false;
  bool dry_run = false;
};

// Replaces the ids of Kafka's brokers by those of this cluster's.
absl::Status MapBrokers(const std::vector<std::string>& pairs, SourceCluster* source) {
  std::map<NodeId, NodeId> successors;
  for (const std::string& pair : pairs) {
    const std::vector<absl::string_view> ids = absl::StrSplit(pair, ':');
    int32_t from = 0;
    int32_t to = 0;
    if (ids.size() != 2 || !absl::SimpleAtoi(ids[0], &from) || !absl::SimpleAtoi(ids[1], &to))
      return Bad(absl::StrCat("--broker-map: '", pair, "' isn't KAFKA_ID:QUORATE_ID, such as 0:1"));
    if (!successors.emplace(NodeId(from), NodeId(to)).second)
      return Bad(absl::StrCat("--broker-map names Kafka's broker ", from, " twice"));
  }
  std::map<NodeId, NodeId> predecessors;
  for (auto& [name, topic] : source->topics) {
    for (std::vector<NodeId>& replicas : topic.replicas) {
      for (NodeId& id : replicas) {
        const NodeId successor = successors.emplace(id, id).first->second;
        if (predecessors.emplace(successor, id).first->second != id)
          return Bad(absl::StrCat("with this --broker-map, broker ", successor.value(),
                                  " would replace two of Kafka's brokers"));
        id = successor;
      }
    }
  }
  return absl::OkStatus();
}

// The cluster id alone proves nothing, because the new cluster may have been formatted with Kafka's.
absl::Status CheckClustersDiffer(AdminClient& kafka, AdminClient& admin) {
  const auto theirs = kafka.DescribeCluster();
  if (!theirs.ok()) return ErrorAbout("Kafka", theirs.status());
  const auto ours = admin.DescribeCluster();
  if (!ours.ok()) return ours.status();
  if (theirs->cluster_id != ours->cluster_id) return absl::OkStatus();
  for (const BrokerDescription& broker : ours->brokers) {
    if (std::ranges::count(theirs->brokers, broker.endpoints, &BrokerDescription::endpoints) > 0)
      return Bad("--from and --bootstrap-server name the same cluster");
  }
  return absl::OkStatus();
}

void PrintMigration(const SourceCluster& source, bool dry_run, const Context& context) {
  size_t partitions = 0;
  for (const auto& [name, topic] : source.topics) partitions += topic.replicas.size();
  std::ostream& out = *context.out;
  out << (dry_run ? "Would copy " : "Copied ") << source.topics.size() << " topics with " << partitions
      << " partitions, the offsets of " << source.groups.offsets.size() << " groups, "
      << (source.acls.has_value() ? source.acls->size() : 0) << " ACLs and " << source.quotas.size() << " quotas.\n";
  if (!source.users.empty())
    out << "Kafka doesn't reveal passwords. Set new ones for these SCRAM users with quorate configs:\n";
  for (const ScramUserDescription& user : source.users) {
    out << "  " << ReadableText(user.name);
    for (const auto& [mechanism, iterations] : user.iterations) out << ' ' << ScramMechanismName(mechanism);
    out << '\n';
  }
  for (const auto& [group, unstarted] : source.groups.without_start) {
    Warn(context, absl::StrCat("Kafka has no start offset of share group ", group, " for ", SomeNames(unstarted),
                               ". There it begins at share.auto.offset.reset, by default the log's end. If jobs wait, "
                               "reset its offsets with quorate share-groups before its workers start"));
  }
  if (!dry_run)
    out << "The topics wait for their records. Stop Kafka, and run quorate storage import-log-dirs on each stopped "
           "broker.\n";
}

int RunMigrate(const MigrateArgs& args, const Context& context) {
  if (const auto servers = ParseEndpointList(args.from, "--from"); !servers.ok())
    return Fail(context, servers.status());
  ConnectionArgs from = args.connection;
  from.bootstrap_server = args.from;
  from.command_config = args.from_config;
  from.more_configs.clear();
  const auto kafka = Connect(context, from);
  if (!kafka.ok()) return Fail(context, kafka.status());
  const auto admin = Connect(context, args.connection);
  if (!admin.ok()) return Fail(context, admin.status());
  const auto fail_in_kafka = [&](const absl::Status& status) {
    return Fail(context, absl::StrCat("Kafka: ", status.message()));
  };

  absl::StatusOr<SourceCluster> source = ReadSourceCluster(**kafka, args.excluded_topics);
  if (!source.ok()) return fail_in_kafka(source.status());
  if (source->topics.empty() && args.excluded_topics.empty()) {
    return Fail(context, absl::StrCat("the cluster at ", args.from, " has no topics to move"),
                "Name Kafka with --from, and quorate with --bootstrap-server");
  }
  if (args.skip_acls) source->acls.reset();
  if (absl::Status status = MapBrokers(args.broker_map, &*source); !status.ok()) return Fail(context, status);
  constexpr absl::string_view kStopThem = "Stop their consumers, and repeat the command";
  if (!source->groups.active.empty()) {
    const std::string problem =
        absl::StrCat("these groups still have members in Kafka: ", SomeNames(source->groups.active));
    if (!args.dry_run) return Fail(context, problem, kStopThem);
    Warn(context, problem);
  }
  TargetCluster target(context, args.connection, **admin, *source);
  if (absl::Status status = target.Check(); !status.ok()) return Fail(context, status);
  if (absl::Status status = CheckClustersDiffer(**kafka, **admin); !status.ok()) return Fail(context, status);
  if (args.dry_run) {
    if (absl::Status status = target.WarnOfLostSettings(); !status.ok()) return Fail(context, OfRead(status));
  } else {
    if (absl::Status status = target.Fill(); !status.ok())
      return Fail(context, status, "The copy is incomplete: keep Kafka running, and repeat the command");
    const auto moving = FindMovingGroups(**kafka, *source);
    if (!moving.ok()) return fail_in_kafka(moving.status());
    if (!moving->empty())
      return Fail(context, absl::StrCat("these groups still consume from Kafka: ", SomeNames(*moving)), kStopThem);
  }
  PrintMigration(*source, args.dry_run, context);
  return kExitOk;
}

}  // namespace

void AddMigrateCommand(CLI::App* app, Context* context) {
  CLI::App* command =
      app->add_subcommand("migrate", "Copy topics, settings, groups' offsets, ACLs and quotas from Kafka");
  command->footer("--from and --from-config reach Kafka, and --bootstrap-server and --command-config reach quorate.");
  auto args = std::make_shared<MigrateArgs>();
  AddBrokerOptions(command, &args->connection);
  command->add_option("--from", args->from, "Brokers of the running Kafka, whose consumers have stopped")
      ->type_name("HOST:PORT,...")
      ->required();
  command->add_option("--from-config", args->from_config, "Like --command-config, but for Kafka")->type_name("FILE");
  command->add_option("--broker-map", args->broker_map, "The broker that replaces each of Kafka's [the same id]")
      ->type_name("KAFKA_ID:QUORATE_ID,...")
      ->delimiter(',')
      ->allow_extra_args(false);
  command->add_option("--exclude-topic", args->excluded_topics, "Topics that stay behind")
      ->type_name("NAME,...")
      ->delimiter(',')
      ->allow_extra_args(false);
  command->add_flag("--skip-acls", args->skip_acls, "Leave Kafka's ACLs behind");
  command->add_flag("--dry-run", args->dry_run, "Only check both clusters; the consumers may still run");
  command->callback([args, context] { context->exit_code = RunMigrate(*args, *context); });
}

}  // namespace quorate::cli
