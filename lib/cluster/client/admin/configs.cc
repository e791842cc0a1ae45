// The admin calls about the configuration of topics and brokers.
#include "wire/messages/configs.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/utf8.h"
#include "cluster/client/admin/calls.h"
#include "cluster/client/admin/sorting.h"
#include "cluster/client/errors.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/admin_types.h"
#include "cluster/requests/methods.h"

namespace quorate::client {
namespace {

// Returns the id of the broker that must handle the resource, or an empty string if any node can.
std::string BrokerOf(const ConfigResource& resource) {
  return resource.type == ConfigResource::Type::kBroker ? resource.name : "";
}

// Finds the entry for `resource` in a response. It checks `parts[likely]` first. If that entry doesn't match, it
// searches all entries, because Apache Kafka may order them differently from the request.
template <typename Part>
const Part* FindPart(const std::vector<Part>& parts, const ConfigResource& resource, size_t likely) {
  const auto matches = [&](const Part& part) {
    return part.resource_type == static_cast<int8_t>(resource.type) && part.resource_name == resource.name;
  };
  if (likely < parts.size() && matches(parts[likely])) return &parts[likely];
  const auto found = std::find_if(parts.begin(), parts.end(), matches);
  return found == parts.end() ? nullptr : &*found;
}

Results<ResourceDescription> DescribeAtKafka(ClusterClient& cluster, const Server& server,
                                             const std::vector<ConfigResource>& resources) {
  wire::DescribeConfigsRequest request{.resources = {}, .include_synonyms = true, .include_documentation = true};
  for (const ConfigResource& resource : resources) {
    request.resources.push_back({static_cast<int8_t>(resource.type), resource.name, std::nullopt});
  }
  const auto response = cluster.connections().Exchange<wire::DescribeConfigsResponse>(server, request, {.oldest = 4});
  if (!response.ok()) return response.status();
  std::vector<ResourceDescription> descriptions;
  for (const ConfigResource& resource : resources) {
    const auto* part = FindPart(response->results, resource, descriptions.size());
    if (part == nullptr) return MismatchedResponse();
    std::vector<ConfigDescription> configs;
    for (const auto& config : part->configs) {
      configs.push_back({config.name,
                         config.value,
                         static_cast<ConfigSource>(config.config_source),
                         config.is_sensitive,
                         config.read_only,
                         config.documentation.value_or(""),
                         {}});
      for (const auto& synonym : config.synonyms) {
        configs.back().synonyms.push_back({synonym.name, synonym.value, static_cast<ConfigSource>(synonym.source)});
      }
    }
    StableSort(&configs, [](const auto& a, const auto& b) { return a.key < b.key; });
    descriptions.push_back({resource, StatusOf(*part), std::move(configs), false});
  }
  return descriptions;
}

// Fetches the description of `(*all)[i]` for each `i` in `indexes`. The resources are split over several requests, so
// that no response becomes too large.
absl::Status DescribeSome(ClusterClient& cluster, const Route& route, absl::Duration timeout,
                          const std::vector<size_t>& indexes, std::vector<ResourceDescription>* all) {
  for (size_t begin = 0; begin < indexes.size(); begin += requests::kResourcesPerDescription) {
    const size_t end = std::min(begin + requests::kResourcesPerDescription, indexes.size());
    std::vector<ConfigResource> resources;
    for (size_t i = begin; i < end; ++i) resources.push_back((*all)[indexes[i]].resource);
    const auto attempt = [&](const Server& server) -> Results<ResourceDescription> {
      // Protobuf carries only UTF-8, but a client may give its group any bytes as a name.
      const bool has_bytes = !std::ranges::all_of(resources, IsUtf8, &ConfigResource::name);
      if (!server.is_quorate || (has_bytes && server.speaks_kafka)) return DescribeAtKafka(cluster, server, resources);
      const std::string request = requests::EncodeDescribeConfigs(requests::ToRequest(resources));
      const auto response = Decoded(cluster.connections().CallMethod(server, requests::kDescribeConfigs, request),
                                    &requests::DecodeConfigs);
      if (!response.ok()) return response.status();
      return requests::ToResults(*response);
    };
    auto described =
        cluster.Run<std::vector<ResourceDescription>>(route, Effect::kNone, Deadline::After(timeout), attempt);
    if (!described.ok()) return described.status();
    if (described->size() != resources.size()) return MismatchedResponse();
    for (size_t i = begin; i < end; ++i) (*all)[indexes[i]] = std::move((*described)[i - begin]);
  }
  return absl::OkStatus();
}

// Leaves each broker only the listener through which the client has come, because another one may need another login.
// If a controller answers, or a server by RPC, all listeners stay.
void KeepOwnListener(ClusterClient& cluster, std::vector<BrokerDescription>* brokers) {
  if (std::ranges::none_of(*brokers, [](const BrokerDescription& one) { return one.endpoints.size() > 1; })) return;
  const auto attempt = [&](const Server& server) -> absl::StatusOr<wire::DescribeClusterResponse> {
    if (!server.speaks_kafka || !server.is_broker) return wire::DescribeClusterResponse();
    return DescribeEndpoints(cluster, server);
  };
  const auto shown = cluster.Run<wire::DescribeClusterResponse>(Route::AnyNode().OrRpc().Once(), Effect::kNone,
                                                                cluster.NewDeadline(), attempt);
  if (!shown.ok()) return;
  for (const auto& node : shown->brokers) {
    const auto broker = std::ranges::find(*brokers, NodeId(node.broker_id), &BrokerDescription::id);
    if (broker != brokers->end()) broker->endpoints = {{"", node.host, static_cast<uint16_t>(node.port)}};
  }
}

// Returns the route to a broker. The endpoints come from DescribeCluster, because a controller doesn't serve Metadata.
absl::StatusOr<Route> RouteToBroker(const std::string& broker, const ClusterDescription& cluster) {
  for (const BrokerDescription& known : cluster.brokers) {
    if (absl::StrCat(known.id.value()) != broker) continue;
    if (!known.fenced) return Route{.servers = known.endpoints, .accepts_rpc = true};
    return MakeError(
        Reason::kUnreachable, Outcome::kNotApplied,
        absl::StrCat("broker ", broker, " is out of service, and no other node can describe its configuration"));
  }
  return MakeKafkaError(wire::kInvalidRequest, absl::StrCat("there is no broker '", broker, "'"));
}

// In Apache Kafka, a config resource of type "broker" may also name a controller. This function returns the route to
// the controller with the node id `id`. It returns the error `otherwise` if the bootstrap server isn't a Kafka
// controller, or if no controller has that id.
absl::StatusOr<Route> RouteToKafkaController(ClusterClient& cluster, const std::string& id,
                                             const absl::Status& otherwise) {
  const auto attempt = [&](const Server& server) -> absl::StatusOr<Route> {
    if (server.is_quorate || server.is_broker) return otherwise;
    const absl::StatusOr<wire::DescribeClusterResponse> response = DescribeEndpoints(cluster, server);
    if (!response.ok()) return response.status();
    for (const auto& node : response->brokers) {
      if (absl::StrCat(node.broker_id) == id)
        return Route{.servers = {{"", node.host, static_cast<uint16_t>(node.port)}}};
    }
    return otherwise;
  };
  return cluster.Run<Route>(Route::AnyNode().OrRpc(), Effect::kNone, cluster.NewDeadline(), attempt);
}

Results<ResourceResult> AlterAt(ClusterClient& cluster, const Server& server,
                                const std::vector<ResourceChange>& changes, bool validate_only) {
  wire::IncrementalAlterConfigsRequest request;
  request.validate_only = validate_only;
  for (const auto& [resource, list] : changes) {
    request.resources.push_back({static_cast<int8_t>(resource.type), resource.name, {}});
    for (const ConfigChange& change : list) {
      const bool deletes = change.operation == ConfigChange::Operation::kDelete;
      request.resources.back().configs.push_back(
          {change.key, static_cast<int8_t>(change.operation), deletes ? std::nullopt : std::optional(change.value)});
    }
  }
  const auto response =
      cluster.connections().Exchange<wire::IncrementalAlterConfigsResponse>(server, request, {.oldest = 1});
  if (!response.ok()) return response.status();
  std::vector<ResourceResult> results;
  for (const ResourceChange& change : changes) {
    const auto* part = FindPart(response->responses, change.resource, results.size());
    if (part == nullptr) return MismatchedResponse();
    results.push_back({change.resource, StatusOf(*part)});
  }
  return results;
}

// Whether `resource` changes a listener's TLS settings, or cordons single directories. Only the affected broker can
// validate such a change, because it names paths on that broker's disks.
bool NamesBrokersPaths(const ResourceChange& resource) {
  return std::any_of(resource.changes.begin(), resource.changes.end(), [](const ConfigChange& change) {
    if (change.key == "cordoned.log.dirs") return !change.value.empty() && change.value != "*";
    return absl::StartsWith(change.key, "listener.name.") && absl::StrContains(change.key, ".ssl.");
  });
}

// A change to a broker's configuration goes to that broker, because an Apache Kafka broker rejects changes to another
// broker's configuration. The other changes share one request, because the deadline may not allow a round trip for
// each.
Results<ResourceResult> AlterEachAtKafka(ClusterClient& cluster, const Server& bootstrap,
                                         const std::vector<ResourceChange>& changes, bool validate_only) {
  const absl::StatusOr<std::map<NodeId, Server>> brokers = cluster.FetchBrokers(bootstrap);
  if (!brokers.ok()) return WithOutcome(brokers.status(), Outcome::kNotApplied);
  std::vector<ResourceResult> results;
  std::vector<ResourceChange> shared;
  std::vector<size_t> places;  // the index in `results` of each change in `shared`
  for (const ResourceChange& change : changes) {
    if (BrokerOf(change.resource).empty()) {
      shared.push_back(change);
      places.push_back(results.size());
      results.push_back({change.resource, absl::OkStatus()});
      continue;
    }
    int32_t id = -1;
    const bool names_id = absl::SimpleAtoi(BrokerOf(change.resource), &id);
    const bool is_known = names_id && brokers->contains(NodeId(id));
    if (names_id && !is_known && !bootstrap.is_quorate) {
      results.push_back({change.resource,
                         MakeKafkaError(wire::kBrokerNotAvailable,
                                        absl::StrCat("broker ", id,
                                                     " isn't running, and in Apache Kafka only that "
                                                     "broker or a controller accepts changes to its configuration"))});
      continue;
    }
    const Results<ResourceResult> one =
        AlterAt(cluster, is_known ? brokers->at(NodeId(id)) : bootstrap, {change}, validate_only);
    results.push_back({change.resource, one.ok() ? one->front().status : one.status()});
  }
  if (shared.empty()) return results;
  const Results<ResourceResult> rest = AlterAt(cluster, bootstrap, shared, validate_only);
  for (size_t i = 0; i < places.size(); ++i) results[places[i]].status = rest.ok() ? (*rest)[i].status : rest.status();
  return results;
}

// ---- Log levels. Only their own node knows them. It is a broker or a controller, like the bootstrap server. ----

bool IsLogger(const ConfigResource& resource) { return resource.type == ConfigResource::Type::kBrokerLogger; }

absl::StatusOr<Route> RouteToLoggers(ClusterClient& cluster, const std::string& id, const Deadline& deadline) {
  return cluster.Run<Route>(
      Route::AnyNode(), Effect::kNone, deadline, [&](const Server& server) -> absl::StatusOr<Route> {
        const absl::StatusOr<wire::DescribeClusterResponse> response = DescribeEndpoints(cluster, server);
        if (!response.ok()) return response.status();
        for (const auto& node : response->brokers) {
          if (absl::StrCat(node.broker_id) == id)
            return Route{.servers = {{"", node.host, static_cast<uint16_t>(node.port)}}};
        }
        return MakeKafkaError(wire::kInvalidRequest,
                              absl::StrCat("there is no ", server.is_broker ? "broker '" : "controller '", id, "'"));
      });
}

ResourceDescription DescribeLoggers(ClusterClient& cluster, const ConfigResource& resource) {
  const Deadline deadline = cluster.NewDeadline();
  const absl::StatusOr<Route> route = RouteToLoggers(cluster, resource.name, deadline);
  if (!route.ok()) return {resource, route.status(), {}, false};
  auto described = cluster.Run<std::vector<ResourceDescription>>(
      *route, Effect::kNone, deadline,
      [&](const Server& server) { return DescribeAtKafka(cluster, server, {resource}); });
  if (!described.ok()) return {resource, described.status(), {}, false};
  return std::move(described->front());
}

absl::Status AlterLoggers(ClusterClient& cluster, const ResourceChange& change, bool validate_only) {
  const Deadline deadline = cluster.NewDeadline();
  const absl::StatusOr<Route> route = RouteToLoggers(cluster, change.resource.name, deadline);
  if (!route.ok()) return WithOutcome(route.status(), Outcome::kNotApplied);
  const auto results = cluster.Run<std::vector<ResourceResult>>(
      *route, Effect::kIdempotent, deadline,
      [&](const Server& server) { return AlterAt(cluster, server, {change}, validate_only); });
  return results.ok() ? results->front().status : results.status();
}

Results<ResourceResult> AlterWithLoggers(ClusterClient& cluster, const std::vector<ResourceChange>& changes,
                                         bool validate_only) {
  std::vector<ResourceChange> others = changes;
  std::erase_if(others, [](const ResourceChange& change) { return IsLogger(change.resource); });
  Results<ResourceResult> rest = std::vector<ResourceResult>();
  if (!others.empty()) rest = AlterConfigs(cluster, others, validate_only);
  if (!rest.ok()) return rest;
  if (rest->size() != others.size()) return MismatchedResponse();
  std::vector<ResourceResult> results;
  auto next = rest->begin();
  for (const ResourceChange& change : changes) {
    const bool is_logger = IsLogger(change.resource);
    results.push_back({change.resource, is_logger ? AlterLoggers(cluster, change, validate_only) : (next++)->status});
  }
  return results;
}

}  // namespace

Results<std::string> ListConfiguredGroups(ClusterClient& cluster) {
  wire::ListConfigResourcesRequest request;
  request.resource_types.push_back(static_cast<int8_t>(ConfigResource::Type::kGroup));
  const auto response =
      cluster.Send<wire::ListConfigResourcesResponse>(request, Route::AnyBroker(), Effect::kNone, {.oldest = 1});
  if (!response.ok()) return response.status();
  std::vector<std::string> groups;
  groups.reserve(response->config_resources.size());
  for (const auto& resource : response->config_resources) groups.push_back(resource.resource_name);
  return groups;
}

Results<ResourceDescription> DescribeConfigs(ClusterClient& cluster, const std::vector<ConfigResource>& resources) {
  std::vector<ResourceDescription> all(resources.size());
  std::map<std::string, std::vector<size_t>> by_broker;
  for (size_t i = 0; i < resources.size(); ++i) {
    all[i].resource = resources[i];
    if (IsLogger(resources[i])) {
      all[i] = DescribeLoggers(cluster, resources[i]);
    } else {
      by_broker[BrokerOf(resources[i])].push_back(i);
    }
  }
  const absl::Duration timeout = cluster.NewDeadline().timeout;
  if (const auto anywhere = by_broker.extract("")) {
    const absl::Status described = DescribeSome(cluster, Route::AnyNode().OrRpc(), timeout, anywhere.mapped(), &all);
    if (!described.ok()) return described;
  }
  if (by_broker.empty()) return all;
  absl::StatusOr<ClusterDescription> description = DescribeCluster(cluster);
  if (!description.ok()) return description.status();
  KeepOwnListener(cluster, &description->brokers);
  // If there are several brokers, each gets a third of the timeout. That limits how long a hung broker delays the call.
  const absl::Duration share = by_broker.size() > 1 ? timeout / 3 : timeout;
  for (const auto& [broker, indexes] : by_broker) {
    absl::StatusOr<Route> route = RouteToBroker(broker, *description);
    if (description->brokers.empty()) route = RouteToKafkaController(cluster, broker, route.status());
    const absl::Status described = route.ok() ? DescribeSome(cluster, *route, share, indexes, &all) : route.status();
    if (described.ok()) continue;
    for (const size_t index : indexes) all[index].status = described;  // the other brokers' results are still returned
  }
  return all;
}

Results<ResourceResult> AlterConfigs(ClusterClient& cluster, const std::vector<ResourceChange>& changes,
                                     bool validate_only) {
  if (std::ranges::any_of(changes, &IsLogger, &ResourceChange::resource))
    return AlterWithLoggers(cluster, changes, validate_only);
  const bool names_broker = std::any_of(
      changes.begin(), changes.end(), [](const ResourceChange& change) { return !BrokerOf(change.resource).empty(); });
  const bool needs_broker = names_broker && std::any_of(changes.begin(), changes.end(), NamesBrokersPaths);
  const auto attempt = [&](const Server& server) -> Results<ResourceResult> {
    if (server.is_quorate && !(needs_broker && server.is_broker)) {
      const std::string request = requests::EncodeAlterConfigs(requests::ToRequest(changes, validate_only));
      const auto response = Decoded(cluster.connections().CallMethod(server, requests::kAlterConfigs, request),
                                    &requests::DecodeConfigOutcomes);
      if (!response.ok()) return response.status();
      return requests::ToResults(*response);
    }
    if (names_broker && server.is_broker) {
      return AlterEachAtKafka(cluster, server, changes, validate_only);
    }
    return AlterAt(cluster, server, changes, validate_only);
  };
  return RunChange<ResourceResult>(cluster, Route::Controller().OrRpc(), EffectOfChange(validate_only), attempt);
}

}  // namespace quorate::client
