// `quorate cluster` is the counterpart of kafka-cluster.sh. It shows the cluster id and the nodes' endpoints,
// unregisters brokers, and confirms a quorum recovery.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/admin/replica_moves.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/common/connection.h"
#include "cli/common/hidden_topics.h"
#include "cli/common/json_output.h"
#include "cli/common/output.h"
#include "quorate/metadata.h"
#include "quorate/status.h"
#include "quorate/text.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

struct ClusterArgs {
  ConnectionArgs connection;
  OutputFormat format = OutputFormat::kHuman;
  int32_t id = -1;
  bool fenced = false;
};

absl::StatusOr<ClusterDescription> Describe(const ClusterArgs& args, const Context& context) {
  const auto admin = Connect(context, args.connection);
  if (!admin.ok()) return admin.status();
  absl::StatusOr<ClusterDescription> cluster = (*admin)->DescribeCluster();
  if (!cluster.ok()) return OfRead(cluster.status());
  WarnIfStale(context, cluster->stale);
  return cluster;
}

int PrintId(const ClusterArgs& args, const Context& context) {
  const absl::StatusOr<ClusterDescription> cluster = Describe(args, context);
  if (!cluster.ok()) return Fail(context, cluster.status());
  const absl::StatusOr<AdminClientOptions> connection = ResolveConnection(context, args.connection);
  if (!connection.ok()) return Fail(context, connection.status());
  const std::string id = ClusterText(connection->servers, connection->security, cluster->cluster_id);
  if (args.format == OutputFormat::kJson) {
    WriteJson(*context.out, Json{{"clusterId", id}});
  } else {
    *context.out << "Cluster ID: " << ReadableText(id) << '\n';
  }
  return kExitOk;
}

void PrintEndpoints(const ClusterArgs& args, const Context& context, const std::vector<std::vector<std::string>>& rows,
                    Json list) {
  if (args.format == OutputFormat::kJson) {
    WriteJson(*context.out, Json{{"endpoints", std::move(list)}});
  } else {
    PrintTable(*context.out, rows);
  }
}

int ListControllerEndpoints(const ClusterArgs& args, const Context& context) {
  const auto admin = Connect(context, args.connection);
  if (!admin.ok()) return Fail(context, admin.status());
  absl::StatusOr<QuorumDescription> quorum = (*admin)->DescribeQuorum();
  if (!quorum.ok()) return Fail(context, OfRead(quorum.status()));
  std::ranges::sort(quorum->voters, {}, [](const ReplicaStatus& voter) { return voter.key.id; });
  std::vector<std::vector<std::string>> rows = {{"ID", "HOST", "PORT", "RACK", "ENDPOINT_TYPE"}};
  Json list = Json::array();
  for (const ReplicaStatus& voter : quorum->voters) {
    for (const Endpoint& endpoint : voter.endpoints) {
      rows.push_back(
          {absl::StrCat(voter.key.id.value()), endpoint.host, absl::StrCat(endpoint.port), "null", "controller"});
      list.push_back(Json{{"id", voter.key.id.value()},
                          {"listener", endpoint.listener},
                          {"host", endpoint.host},
                          {"port", endpoint.port},
                          {"rack", nullptr}});
    }
  }
  PrintEndpoints(args, context, rows, std::move(list));
  return kExitOk;
}

int ListEndpoints(const ClusterArgs& args, const Context& context) {
  if (!args.connection.bootstrap_controller.empty() && !args.fenced) return ListControllerEndpoints(args, context);
  absl::StatusOr<ClusterDescription> cluster = Describe(args, context);
  if (!cluster.ok()) return Fail(context, cluster.status());
  std::sort(cluster->brokers.begin(), cluster->brokers.end(), [](const auto& a, const auto& b) { return a.id < b.id; });
  std::vector<std::vector<std::string>> rows = {{"ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE"}};
  Json list = Json::array();
  for (const BrokerDescription& broker : cluster->brokers) {
    if (broker.fenced && !args.fenced) continue;
    const std::string state = broker.fenced ? "fenced" : "unfenced";
    for (const Endpoint& endpoint : broker.endpoints) {
      rows.push_back({absl::StrCat(broker.id.value()), endpoint.host, absl::StrCat(endpoint.port),
                      broker.rack.empty() ? "null" : broker.rack, state, "broker"});
      list.push_back(Json{{"id", broker.id.value()},
                          {"listener", endpoint.listener},
                          {"host", endpoint.host},
                          {"port", endpoint.port},
                          {"rack", broker.rack.empty() ? Json(nullptr) : Json(broker.rack)},
                          {"state", state}});
    }
  }
  PrintEndpoints(args, context, rows, std::move(list));
  return kExitOk;
}

void WarnOfStranded(const Context& context, AdminClient& admin, NodeId broker) {
  const absl::StatusOr<std::vector<TopicDescription>> topics = admin.DescribeTopics(std::nullopt);
  const std::string stranded = topics.ok() ? DescribeStranded(broker, *topics) : "";
  if (!stranded.empty()) Warn(context, stranded);
  const absl::Status complete = topics.ok() ? RequireAllTopicsVisible(admin) : topics.status();
  if (complete.ok()) return;
  Warn(context, absl::StrCat("keep the disks of broker ", broker.value(),
                             ", which may hold the only copy of a partition. The check failed: ", complete.message()));
}

int Unregister(const ClusterArgs& args, const Context& context) {
  const auto client = Connect(context, args.connection);
  if (!client.ok()) return Fail(context, client.status());
  if (absl::Status done = (*client)->UnregisterBroker(NodeId(args.id)); !done.ok()) return Fail(context, done);
  WarnOfStranded(context, **client, NodeId(args.id));
  if (args.format == OutputFormat::kJson) {
    WriteJson(*context.out, Json{{"unregistered", args.id}});
  } else {
    *context.out << "Broker " << args.id << " is no longer registered.\n";
  }
  return kExitOk;
}

int ConfirmRecovery(const ClusterArgs& args, const Context& context) {
  const auto admin = Connect(context, args.connection);
  if (!admin.ok()) return Fail(context, admin.status());
  const FeatureChange change{.name = std::string(kUnconfirmedRecoveryFeature), .level = 0, .allow_downgrade = true};
  if (absl::Status done = (*admin)->UpdateFeatures({change}, false); !done.ok()) return Fail(context, done);
  if (args.format == OutputFormat::kJson) {
    WriteJson(*context.out, Json{{"confirmed", true}});
  } else {
    *context.out << "The settings are confirmed. Retention, compaction and the removal of replicas are on.\n";
  }
  return kExitOk;
}

}  // namespace

void AddClusterCommand(CLI::App* app, Context* context) {
  CLI::App* cluster = app->add_subcommand(
      "cluster", "Show the cluster's id and endpoints, rebalance, unregister brokers (kafka-cluster.sh)");
  cluster->require_subcommand(1);
  auto args = std::make_shared<ClusterArgs>();
  const auto add = [&](const char* name, const char* description, int (*run)(const ClusterArgs&, const Context&)) {
    CLI::App* command = cluster->add_subcommand(name, description);
    AddConnectionOptionsWithShortNames(command, &args->connection);
    command->add_option("--config", args->connection.command_config, "The same as --command-config")
        ->type_name("FILE")
        ->excludes("--command-config");
    AddOutputOption(command, &args->format);
    command->callback([args, context, run] { context->exit_code = run(*args, *context); });
    return command;
  };
  add("cluster-id", "Print the cluster's id", &PrintId);
  add("list-endpoints", "List the endpoints of the brokers, or of the controllers with --bootstrap-controller",
      &ListEndpoints)
      ->footer("Unlike Kafka's tool, the command prints every listener.")
      ->add_flag("--include-fenced-brokers", args->fenced, "Also list fenced brokers");
  AddRebalanceCommand(cluster, context);
  add("unregister", "Unregister a broker that won't come back", &Unregister)
      ->footer("A broker that still runs registers again.")
      ->add_option("--id,-i", args->id, "The broker's id")
      ->type_name("N")
      ->required()
      ->transform(WholeNumber(0, INT32_MAX));
  add("confirm-recovery", "After a recovery: accept the restored settings, and resume retention and compaction",
      &ConfirmRecovery)
      ->footer("This is the last step of a recovery. It needs ALTER on the cluster.");
}

}  // namespace quorate::cli
