// File: cluster/client/admin/calls.h
//
// Declares the functions that implement most of AdminClient's calls, grouped by source file. quorate/admin_client.h
// documents them.
//
// The calls that change topics or elect leaders use Kafka's APIs. They use admin.proto instead if the server is reached
// by RPCs (Server::needs_rpc).
//
// Some other calls need a feature that Kafka's API lacks: a linearizable read, a timeout, an extra field or a dry run.
// If the server runs quorate, those calls use quorate's own admin service (admin.proto). If the server runs Apache
// Kafka, they use Kafka's closest API.
//
// Any thread may call the functions. They block.
#ifndef QUORATE_CLUSTER_CLIENT_ADMIN_CALLS_H_
#define QUORATE_CLUSTER_CLIENT_ADMIN_CALLS_H_

#include <map>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "cluster/client/cluster_client.h"
#include "cluster/client/errors.h"
#include "quorate/admin_client.h"
#include "quorate/status.h"
#include "wire/messages/cluster.h"

namespace quorate::client {

template <typename T>
using Results = absl::StatusOr<std::vector<T>>;

inline Effect EffectOfChange(bool validate_only) { return validate_only ? Effect::kNone : Effect::kOnce; }

// Like ClusterClient::Run, for a request with a list of results. `Item` is the type of one result: either absl::Status
// or a struct with a `status` field. If an earlier attempt may have taken effect, the results' errors get
// Outcome::kUnknown. For example, a retry finds no topic to delete if the first attempt has deleted it.
template <typename Item>
Results<Item> RunChange(ClusterClient& cluster, const Route& route, Effect effect,
                        absl::FunctionRef<Results<Item>(const Server&)> attempt) {
  bool may_have_applied = false;
  Results<Item> results =
      cluster.Run<std::vector<Item>>(route, effect, cluster.NewDeadline(), [&](const Server& server) {
        Results<Item> tried = attempt(server);
        may_have_applied |= effect != Effect::kNone && !tried.ok() && MayHaveApplied(tried.status());
        return tried;
      });
  if (!results.ok() || !may_have_applied) return results;
  for (Item& item : *results) {
    if constexpr (std::is_same_v<Item, absl::Status>) {
      if (!item.ok()) item = WithOutcome(item, Outcome::kUnknown);
    } else {
      if (!item.status.ok()) item.status = WithOutcome(item.status, Outcome::kUnknown);
    }
  }
  return results;
}

inline std::vector<NodeId> ToNodeIds(const std::vector<int32_t>& numbers) {
  std::vector<NodeId> ids;
  for (const int32_t number : numbers) ids.emplace_back(number);
  return ids;
}

// Groups the partition indexes by topic, which is the layout of Kafka's requests.
inline std::map<std::string, std::vector<int32_t>> ByTopic(const std::vector<TopicPartition>& partitions) {
  std::map<std::string, std::vector<int32_t>> topics;
  for (const TopicPartition& partition : partitions) topics[partition.topic].push_back(partition.partition);
  return topics;
}

// topics.cc
Results<TopicResult> CreateTopics(ClusterClient& cluster, const std::vector<NewTopic>& topics, bool validate_only);
Results<TopicResult> DeleteTopics(ClusterClient& cluster, const std::vector<std::string>& names);
Results<TopicResult> CreatePartitions(ClusterClient& cluster, const std::vector<NewPartitions>& topics,
                                      bool validate_only);
absl::StatusOr<TopicList> ListTopics(ClusterClient& cluster);
Results<TopicDescription> DescribeTopics(ClusterClient& cluster, const std::optional<std::vector<std::string>>& names);
Results<ElectionResult> ElectLeaders(ClusterClient& cluster, Election election,
                                     const std::optional<std::vector<PartitionName>>& partitions);

// reassignments.cc
Results<ReassignmentResult> AlterReassignments(ClusterClient& cluster,
                                               const std::vector<NewReassignment>& reassignments,
                                               bool allow_replication_factor_change);
Results<ReassignmentDescription> ListReassignments(ClusterClient& cluster);

// security.cc
Results<absl::Status> CreateAcls(ClusterClient& cluster, const std::vector<AclBinding>& acls);
Results<DeletedAcls> DeleteAcls(ClusterClient& cluster, const std::vector<AclFilter>& filters);
Results<AclBinding> DescribeAcls(ClusterClient& cluster, const AclFilter& filter);
Results<absl::Status> AlterScramUsers(ClusterClient& cluster, const std::vector<ScramUserChange>& changes);
Results<ScramUserDescription> DescribeScramUsers(ClusterClient& cluster, const std::vector<std::string>& names);
Results<absl::Status> AlterClientQuotas(ClusterClient& cluster, const std::vector<ClientQuotaChange>& changes,
                                        bool validate_only);
Results<ClientQuota> DescribeClientQuotas(ClusterClient& cluster, const ClientQuotaFilter& filter);

// configs.cc
Results<std::string> ListConfiguredGroups(ClusterClient& cluster);
Results<ResourceDescription> DescribeConfigs(ClusterClient& cluster, const std::vector<ConfigResource>& resources);
Results<ResourceResult> AlterConfigs(ClusterClient& cluster, const std::vector<ResourceChange>& changes,
                                     bool validate_only);

// cluster.cc
absl::StatusOr<ClusterDescription> DescribeCluster(ClusterClient& cluster);
// Sends Kafka's DescribeCluster once. If `server` is a controller, the response lists controllers instead of brokers.
absl::StatusOr<wire::DescribeClusterResponse> DescribeEndpoints(ClusterClient& cluster, const Server& server);
Results<BrokerVersions> DescribeBrokerVersions(ClusterClient& cluster);
Results<BrokerLogDirs> DescribeLogDirs(ClusterClient& cluster, const std::optional<std::vector<NodeId>>& ids);
Results<absl::Status> AlterReplicaLogDirs(ClusterClient& cluster, const std::vector<ReplicaLogDir>& replicas);
Results<FeatureDescription> DescribeFeatures(ClusterClient& cluster);

// quorum.cc
absl::StatusOr<QuorumDescription> DescribeQuorum(ClusterClient& cluster);
// Sends Kafka's DescribeQuorum once. The result has no cluster id, because the response lacks it.
absl::StatusOr<QuorumDescription> DescribeKafkaQuorum(ClusterClient& cluster, const Server& server);
absl::Status AddController(ClusterClient& cluster, const Voter& voter, const QuorumChangeOptions& options);
absl::Status RemoveController(ClusterClient& cluster, const ReplicaKey& key, const QuorumChangeOptions& options);
absl::Status TransferLeadership(ClusterClient& cluster, std::optional<NodeId> to, const QuorumChangeOptions& options);

// records.cc
Results<PartitionOffset> ListOffsets(ClusterClient& cluster, const std::vector<TopicPartition>& partitions,
                                     int64_t timestamp);
Results<PartitionOffset> DeleteRecords(ClusterClient& cluster, const std::vector<PartitionOffset>& before);

// groups.cc
Results<GroupListing> ListGroups(ClusterClient& cluster);
Results<GroupDescription> DescribeGroups(ClusterClient& cluster, const std::vector<std::string>& groups);
Results<GroupResult> DeleteGroups(ClusterClient& cluster, const std::vector<std::string>& groups);
std::vector<PartitionOffset> WithoutMetadata(const std::vector<OffsetWithMetadata>& offsets);
Results<OffsetWithMetadata> ListGroupOffsets(ClusterClient& cluster, const std::string& group);
Results<PartitionOffset> AlterGroupOffsets(ClusterClient& cluster, const std::string& group,
                                           const std::vector<OffsetWithMetadata>& offsets);
Results<PartitionOffset> DeleteGroupOffsets(ClusterClient& cluster, const std::string& group,
                                            const std::vector<TopicPartition>& partitions);
Results<GroupDescription> DescribeShareGroups(ClusterClient& cluster, const std::vector<std::string>& groups);
Results<ShareGroupOffset> ListShareGroupOffsets(ClusterClient& cluster, const std::string& group);
Results<PartitionOffset> AlterShareGroupOffsets(ClusterClient& cluster, const std::string& group,
                                                const std::vector<PartitionOffset>& offsets);
absl::Status DeleteShareGroupOffsets(ClusterClient& cluster, const std::string& group, const std::string& topic);

// transactions.cc
Results<TransactionListing> ListTransactions(ClusterClient& cluster, const TransactionFilter& filter);
Results<TransactionDescription> DescribeTransactions(ClusterClient& cluster, const std::vector<std::string>& ids);
// Asks `broker`, or else the partitions' leaders.
Results<PartitionProducers> DescribeProducers(ClusterClient& cluster, const std::vector<TopicPartition>& partitions,
                                              std::optional<NodeId> broker = std::nullopt);
absl::Status AbortTransaction(ClusterClient& cluster, const TopicPartition& partition,
                              const ProducerDescription& producer);

}  // namespace quorate::client

#endif  // QUORATE_CLUSTER_CLIENT_ADMIN_CALLS_H_
