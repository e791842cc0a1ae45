// `quorate brokers` lists the cluster's brokers and their load. Kafka has no direct counterpart. Parts of the
// information are shown by `kafka-cluster.sh list-endpoints` and by kafka-broker-api-versions.sh.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/admin/reassignments.h"
#include "cli/admin/replica_moves.h"
#include "cli/commands.h"
#include "cli/common/connection.h"
#include "cli/common/hidden_topics.h"
#include "cli/common/json_output.h"
#include "cli/common/output.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

struct BrokersArgs {
  ConnectionArgs connection;
  OutputFormat format = OutputFormat::kHuman;
};

struct Work {
  int leads = 0;    // the number of partitions that the broker leads
  int follows = 0;  // the number of partitions in which it is a follower
  int behind = 0;   // the number of the broker's replicas that are outside the ISR
};

std::string StateOf(const BrokerDescription& broker) {
  if (broker.in_controlled_shutdown && !broker.fenced) return "shutting down";
  return broker.fenced ? "fenced" : "running";
}

// Returns the cordoned brokers, which get no new replicas. Each broker's cordoned.log.dirs setting must be read from
// that broker, so this function sends one request per broker. It uses a short timeout and ignores errors, so that one
// faulty broker can't block the listing.
std::set<NodeId> FindCordoned(const Context& context, AdminClientOptions options, const ClusterDescription& cluster) {
  options.timeout = std::min(options.timeout, absl::Seconds(2));
  const auto admin = context.make_admin(std::move(options));
  std::set<NodeId> cordoned;
  for (const BrokerDescription& broker : cluster.brokers) {
    if (!admin.ok() || broker.fenced || cluster.stale) continue;
    const auto configs = (*admin)->DescribeConfigs({{ConfigResource::Type::kBroker, absl::StrCat(broker.id.value())}});
    if (configs.ok() && std::ranges::any_of(*configs, HasCordon)) cordoned.insert(broker.id);
  }
  return cordoned;
}

std::map<NodeId, Work> WorkOf(const std::vector<TopicDescription>& topics) {
  std::map<NodeId, Work> work;
  for (const TopicDescription& topic : topics) {
    for (const PartitionDescription& partition : topic.partitions) {
      for (const NodeId replica : partition.replicas) {
        Work& one = work[replica];
        ++(replica == partition.leader ? one.leads : one.follows);
        one.behind += std::find(partition.isr.begin(), partition.isr.end(), replica) == partition.isr.end();
      }
    }
  }
  return work;
}

int RunBrokers(const BrokersArgs& args, const Context& context) {
  absl::StatusOr<AdminClientOptions> options = ResolveConnection(context, args.connection);
  if (!options.ok()) return Fail(context, options.status());
  AdminClientOptions for_cordons{
      .servers = options->servers, .timeout = options->timeout, .security = options->security};
  const auto admin = context.make_admin(*std::move(options));
  if (!admin.ok()) return Fail(context, admin.status());
  absl::StatusOr<ClusterDescription> cluster = (*admin)->DescribeCluster();
  if (!cluster.ok()) return Fail(context, OfRead(cluster.status()));
  const auto topics = (*admin)->DescribeTopics(std::nullopt);
  if (!topics.ok()) return Fail(context, OfRead(topics.status()));
  WarnIfStale(context, cluster->stale);
  if (!cluster->stale) WarnOfHiddenTopics(context, **admin, "the replica counts may be too low");
  std::sort(cluster->brokers.begin(), cluster->brokers.end(), [](const auto& a, const auto& b) { return a.id < b.id; });
  std::map<NodeId, Work> work = WorkOf(*topics);
  const std::set<NodeId> cordoned = FindCordoned(context, std::move(for_cordons), *cluster);
  Json list = Json::array();
  std::vector<std::vector<std::string>> rows = {
      {"BrokerId", "State", "Leads", "Follows", "OutOfSync", "Controller", "Rack", "Endpoints"}};
  for (const BrokerDescription& broker : cluster->brokers) {
    const Work& does = work[broker.id];
    const bool active = broker.id == cluster->controller;
    std::vector<std::string> endpoints;
    for (const Endpoint& endpoint : broker.endpoints) {
      endpoints.push_back(absl::StrCat(endpoint.listener, endpoint.listener.empty() ? "" : "://", endpoint.Address()));
    }
    const bool is_cordoned = cordoned.contains(broker.id);
    const std::string state = is_cordoned && !broker.in_controlled_shutdown ? "cordoned" : StateOf(broker);
    rows.push_back({absl::StrCat(broker.id.value()), state, absl::StrCat(does.leads), absl::StrCat(does.follows),
                    absl::StrCat(does.behind), active ? "active" : "-", broker.rack.empty() ? "-" : broker.rack,
                    absl::StrJoin(endpoints, ",")});
    list.push_back(Json{{"brokerId", broker.id.value()},
                        {"state", StateOf(broker)},
                        {"cordoned", is_cordoned},
                        {"leads", does.leads},
                        {"follows", does.follows},
                        {"outOfSync", does.behind},
                        {"activeController", active},
                        {"rack", broker.rack.empty() ? Json(nullptr) : Json(broker.rack)},
                        {"endpoints", endpoints}});
  }
  if (args.format == OutputFormat::kJson) {
    WriteJson(*context.out, Json{{"clusterId", cluster->cluster_id.ToString()}, {"brokers", std::move(list)}});
  } else {
    PrintTable(*context.out, rows);
  }
  return kExitOk;
}

}  // namespace

void AddBrokersCommand(CLI::App* app, Context* context) {
  CLI::App* command = app->add_subcommand("brokers", "Show a cluster's brokers, with their state and replica counts");
  auto args = std::make_shared<BrokersArgs>();
  AddConnectionOptions(command, &args->connection);
  AddOutputOption(command, &args->format);
  AddDecommissionCommand(command, &args->connection, &args->format, context);
  command->callback([args, context, command] {
    if (command->get_subcommands().empty()) context->exit_code = RunBrokers(*args, *context);
  });
}

}  // namespace quorate::cli
