// The admin calls about the cluster and its brokers.
#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/client/admin/calls.h"
#include "cluster/client/admin/sorting.h"
#include "cluster/client/errors.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/methods.h"
#include "quorate/cluster_name.h"
#include "wire/api.h"
#include "wire/messages/partition_admin.h"

namespace quorate::client {
namespace {

using wire::ApiKey;

// These APIs are used only between nodes. If a broker doesn't offer one of them, CompareVersions omits the API instead
// of listing it as unsupported.
constexpr ApiKey kBetweenNodes[] = {ApiKey::kVote,
                                    ApiKey::kBeginQuorumEpoch,
                                    ApiKey::kEndQuorumEpoch,
                                    ApiKey::kAlterPartition,
                                    ApiKey::kEnvelope,
                                    ApiKey::kFetchSnapshot,
                                    ApiKey::kBrokerRegistration,
                                    ApiKey::kBrokerHeartbeat,
                                    ApiKey::kAllocateProducerIds,
                                    ApiKey::kControllerRegistration,
                                    ApiKey::kAssignReplicasToDirs,
                                    ApiKey::kUpdateRaftVoter};

// Compares a broker's API versions with this client's. The result omits quorate's own APIs, because Kafka clients don't
// know them.
std::vector<ApiVersionRange> CompareVersions(const std::vector<wire::ApiVersionsResponse::ApiVersion>& offered) {
  std::map<int16_t, ApiVersionRange> ranges;
  for (const wire::Api& api : wire::Apis()) {
    if (std::count(std::begin(kBetweenNodes), std::end(kBetweenNodes), api.key) > 0) continue;
    const auto key = static_cast<int16_t>(api.key);
    ranges[key] = {.key = key, .name = std::string(api.name)};
  }
  for (const auto& api : offered) {
    ApiVersionRange& range = ranges[api.api_key];
    range.key = api.api_key;
    range.oldest = api.min_version;
    range.newest = api.max_version;
    const wire::Api* const known = wire::FindApi(api.api_key);
    if (known == nullptr) continue;
    range.name = std::string(known->name);
    const int16_t newest = std::min(api.max_version, known->max_version);
    if (newest >= std::max(api.min_version, known->min_version)) range.usable = newest;
  }
  std::vector<ApiVersionRange> sorted;
  for (auto& [key, range] : ranges) {
    if (!wire::IsQuorateApi(key)) sorted.push_back(std::move(range));
  }
  return sorted;
}

LogDirDescription DirectoryOf(const wire::DescribeLogDirsResponse::DescribeLogDirsResult& result) {
  LogDirDescription directory;
  directory.path = result.log_dir;
  directory.status = StatusOf(result);
  directory.total_bytes = result.total_bytes;
  directory.usable_bytes = result.usable_bytes;
  for (const auto& topic : result.topics) {
    for (const auto& partition : topic.partitions) {
      directory.replicas.push_back({topic.name, partition.partition_index, partition.partition_size,
                                    partition.offset_lag, partition.is_future_key});
    }
  }
  StableSort(&directory.replicas, [](const ReplicaOnDisk& a, const ReplicaOnDisk& b) {
    return std::tie(a.topic, a.partition) < std::tie(b.topic, b.partition);
  });
  return directory;
}

// Returns the unfenced brokers, sorted by id.
Results<wire::MetadataResponse::Broker> ListBrokersOnce(ClusterClient& cluster) {
  absl::StatusOr<wire::MetadataResponse> metadata = cluster.Run<wire::MetadataResponse>(
      Route::AnyBroker().Once(), Effect::kNone, cluster.NewDeadline(),
      [&](const Server& server) { return cluster.FetchMetadata(server, std::vector<std::string>()); });
  if (!metadata.ok()) return metadata.status();
  StableSort(&metadata->brokers, [](const auto& a, const auto& b) { return a.node_id < b.node_id; });
  return std::move(metadata->brokers);
}

// Returns the target for requests to `broker`. Each broker gets its own deadline, so that a hung broker doesn't use up
// the other brokers' time.
Server ServerOf(const wire::MetadataResponse::Broker& broker, const ClusterClient& cluster) {
  return {.endpoint = {"", broker.host, static_cast<uint16_t>(broker.port)},
          .id = NodeId(broker.node_id),
          .deadline = cluster.NewDeadline().at};
}

absl::StatusOr<ClusterDescription> DescribeKafkaCluster(ClusterClient& cluster, const Server& server) {
  const absl::StatusOr<wire::DescribeClusterResponse> response = DescribeEndpoints(cluster, server);
  if (!response.ok()) return response.status();
  const absl::StatusOr<ClusterId> id = ParseClusterId(response->cluster_id);
  if (!id.ok()) return id.status();
  ClusterDescription description;
  description.cluster_id = *id;
  // A controller's response identifies the active controller, but lists no brokers. A broker's response lists the
  // brokers, but its `controller_id` names a random broker. In that case, DescribeQuorum finds the controller below.
  if (!server.is_broker) {
    description.controller = NodeId(response->controller_id);
    return description;
  }
  for (const wire::DescribeClusterResponse::DescribeClusterBroker& broker : response->brokers) {
    BrokerDescription& to = description.brokers.emplace_back();
    to.id = NodeId(broker.broker_id);
    to.fenced = broker.is_fenced;
    to.rack = broker.rack.value_or("");
    to.endpoints.push_back({"", broker.host, static_cast<uint16_t>(broker.port)});
  }
  // If the controllers have no quorum, the broker doesn't respond to DescribeQuorum until the request times out. Wait
  // only briefly, because the description is useful even without the controller's id.
  constexpr absl::Duration kQuorumWaitMax = absl::Seconds(2);
  Server briefly = server;
  briefly.deadline = std::min(server.deadline, Deadline::After(kQuorumWaitMax).at);
  const absl::StatusOr<QuorumDescription> quorum = DescribeKafkaQuorum(cluster, briefly);
  if (quorum.ok()) description.controller = quorum->leader;
  return description;
}

}  // namespace

absl::StatusOr<wire::DescribeClusterResponse> DescribeEndpoints(ClusterClient& cluster, const Server& server) {
  constexpr int8_t kBrokers = 1, kControllers = 2;
  wire::DescribeClusterRequest request;
  request.endpoint_type = server.is_broker ? kBrokers : kControllers;
  request.include_fenced_brokers = server.is_broker;
  return cluster.connections().Exchange<wire::DescribeClusterResponse>(server, request);
}

absl::StatusOr<ClusterDescription> DescribeCluster(ClusterClient& cluster) {
  return cluster.Run<ClusterDescription>(
      Route::AnyNode().OrRpc(), Effect::kNone, cluster.NewDeadline(), [&](const Server& server) {
        if (!server.is_quorate) return DescribeKafkaCluster(cluster, server);
        return Decoded(cluster.connections().CallMethod(server, requests::kDescribeCluster, ""),
                       &requests::DecodeCluster);
      });
}

Results<BrokerVersions> DescribeBrokerVersions(ClusterClient& cluster) {
  const Results<wire::MetadataResponse::Broker> brokers = ListBrokersOnce(cluster);
  if (!brokers.ok()) return brokers.status();
  std::vector<BrokerVersions> all;
  for (const wire::MetadataResponse::Broker& broker : *brokers) {
    const Server server = ServerOf(broker, cluster);
    const absl::StatusOr<wire::ApiVersionsResponse> response = cluster.connections().ApiVersions(server);
    all.push_back({server.id, server.endpoint, broker.rack.value_or(""),
                   response.ok() ? Results<ApiVersionRange>(CompareVersions(response->api_keys)) : response.status()});
  }
  return all;
}

Results<BrokerLogDirs> DescribeLogDirs(ClusterClient& cluster, const std::optional<std::vector<NodeId>>& ids) {
  const Results<wire::MetadataResponse::Broker> brokers = ListBrokersOnce(cluster);
  if (!brokers.ok()) return brokers.status();
  std::set<int32_t> wanted, present;
  for (const wire::MetadataResponse::Broker& broker : *brokers) present.insert(broker.node_id);
  std::set<int32_t> unknown;
  for (const NodeId id : ids.value_or(std::vector<NodeId>())) {
    (present.contains(id.value()) ? wanted : unknown).insert(id.value());
  }
  if (!unknown.empty()) {
    return MakeKafkaError(wire::kInvalidRequest,
                          absl::StrCat("The given brokers do not exist: ", absl::StrJoin(unknown, ","),
                                       ". Current existent brokers: ", absl::StrJoin(present, ",")));
  }
  std::vector<BrokerLogDirs> all;
  for (const wire::MetadataResponse::Broker& broker : *brokers) {
    if (ids.has_value() && !wanted.contains(broker.node_id)) continue;
    const auto response = cluster.connections().Exchange<wire::DescribeLogDirsResponse>(ServerOf(broker, cluster),
                                                                                        wire::DescribeLogDirsRequest());
    all.push_back({NodeId(broker.node_id), response.status(), {}});
    if (!response.ok()) continue;
    for (const auto& result : response->results) all.back().directories.push_back(DirectoryOf(result));
  }
  return all;
}

Results<absl::Status> AlterReplicaLogDirs(ClusterClient& cluster, const std::vector<ReplicaLogDir>& replicas) {
  const Results<wire::MetadataResponse::Broker> brokers = ListBrokersOnce(cluster);
  if (!brokers.ok()) return brokers.status();
  std::vector<absl::Status> results(replicas.size(),
                                    MakeKafkaError(wire::kBrokerNotAvailable, "the broker isn't running"));
  for (const wire::MetadataResponse::Broker& broker : *brokers) {
    wire::AlterReplicaLogDirsRequest request;
    std::multimap<PartitionName, size_t> places;
    for (size_t i = 0; i < replicas.size(); ++i) {
      const auto& [partition, id, path] = replicas[i];
      if (id != NodeId(broker.node_id)) continue;
      if (request.dirs.empty() || request.dirs.back().path != path) request.dirs.emplace_back().path = path;
      request.dirs.back().topics.push_back({partition.topic, {partition.partition}});
      places.emplace(partition, i);
    }
    if (places.empty()) continue;
    const auto response =
        cluster.connections().Exchange<wire::AlterReplicaLogDirsResponse>(ServerOf(broker, cluster), request);
    const absl::Status omitted = MakeKafkaError(wire::kUnknownServerError, "the broker's response omits the replica");
    for (const auto& [partition, i] : places) results[i] = response.ok() ? omitted : response.status();
    if (!response.ok()) continue;
    for (const auto& topic : response->results) {
      for (const auto& partition : topic.partitions) {
        const auto [first, last] = places.equal_range({topic.topic_name, partition.partition_index});
        for (auto place = first; place != last; ++place) results[place->second] = StatusOf(partition);
      }
    }
  }
  return results;
}

Results<FeatureDescription> DescribeFeatures(ClusterClient& cluster) {
  const auto response = cluster.Run<wire::ApiVersionsResponse>(
      Route::AnyNode(), Effect::kNone, cluster.NewDeadline(),
      [&](const Server& server) { return cluster.connections().ApiVersions(server); });
  if (!response.ok()) return response.status();
  std::vector<FeatureDescription> features;
  for (const wire::ApiVersionsResponse::SupportedFeatureKey& supported : response->supported_features) {
    features.push_back({supported.name, supported.min_version, supported.max_version, 0});
    for (const wire::ApiVersionsResponse::FinalizedFeatureKey& finalized : response->finalized_features) {
      if (finalized.name == supported.name) features.back().level = finalized.max_version_level;
    }
  }
  StableSort(&features, [](const auto& a, const auto& b) { return a.name < b.name; });
  return features;
}

}  // namespace quorate::client
