// The implementation of AdminClient. The simplest calls are implemented here. The others forward to the functions in
// calls.h.
#include "quorate/admin_client.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/recognizable.h"
#include "cluster/client/admin/calls.h"
#include "cluster/client/cluster_client.h"
#include "cluster/client/factories.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/methods.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "wire/messages/quorate.h"
#include "wire/messages/quorum.h"

namespace quorate::client {
namespace {

class KafkaAdminClient final : public Recognizable<KafkaAdminClient, AdminClient> {
 public:
  explicit KafkaAdminClient(AdminClientOptions options) : cluster_(std::move(options)) {}

  ClusterClient* cluster() { return &cluster_; }

  // ---- Topics and configuration ----
  Results<TopicResult> CreateTopics(std::vector<NewTopic> topics, bool validate_only) override {
    return client::CreateTopics(cluster_, topics, validate_only);
  }
  Results<TopicResult> DeleteTopics(std::vector<std::string> names) override {
    return client::DeleteTopics(cluster_, names);
  }
  Results<TopicDescription> DescribeTopics(std::optional<std::vector<std::string>> names) override {
    return LeaveIfStale(client::DescribeTopics(cluster_, names));
  }
  absl::StatusOr<TopicList> ListTopics() override { return LeaveIfStale(client::ListTopics(cluster_)); }
  Results<TopicResult> CreatePartitions(std::vector<NewPartitions> topics, bool validate_only) override {
    return client::CreatePartitions(cluster_, topics, validate_only);
  }
  Results<ElectionResult> ElectLeaders(Election election,
                                       std::optional<std::vector<PartitionName>> partitions) override {
    return client::ElectLeaders(cluster_, election, partitions);
  }
  Results<ReassignmentResult> AlterReassignments(const std::vector<NewReassignment>& reassignments,
                                                 bool allow_replication_factor_change) override {
    return client::AlterReassignments(cluster_, reassignments, allow_replication_factor_change);
  }
  Results<ReassignmentDescription> ListReassignments() override { return client::ListReassignments(cluster_); }
  Results<ResourceDescription> DescribeConfigs(std::vector<ConfigResource> resources) override {
    return LeaveIfStale(client::DescribeConfigs(cluster_, resources));
  }
  Results<ResourceResult> AlterConfigs(std::vector<ResourceChange> changes, bool validate_only) override {
    return client::AlterConfigs(cluster_, changes, validate_only);
  }

  // ---- The quorum ----
  absl::StatusOr<QuorumDescription> DescribeQuorum() override { return client::DescribeQuorum(cluster_); }
  absl::Status AddController(const Voter& voter, const QuorumChangeOptions& options) override {
    return client::AddController(cluster_, voter, options);
  }
  absl::Status RemoveController(const ReplicaKey& key, const QuorumChangeOptions& options) override {
    return client::RemoveController(cluster_, key, options);
  }
  absl::Status TransferLeadership(std::optional<NodeId> to, const QuorumChangeOptions& options) override {
    return client::TransferLeadership(cluster_, to, options);
  }

  // ---- The cluster and its brokers ----
  absl::StatusOr<ClusterDescription> DescribeCluster() override {
    return LeaveIfStale(client::DescribeCluster(cluster_));
  }
  absl::StatusOr<std::string> ClusterName() override {
    const auto response = cluster_.Run<wire::DescribeClusterResponse>(
        Route::AnyNode().Once(), Effect::kNone, cluster_.NewDeadline(),
        [this](const Server& server) { return DescribeEndpoints(cluster_, server); });
    if (!response.ok()) return response.status();
    return response->cluster_id;
  }
  Results<BrokerVersions> DescribeBrokerVersions() override { return client::DescribeBrokerVersions(cluster_); }
  Results<BrokerLogDirs> DescribeLogDirs(std::optional<std::vector<NodeId>> brokers) override {
    return client::DescribeLogDirs(cluster_, brokers);
  }
  absl::Status UnregisterBroker(NodeId broker) override {
    ServerConnections& connections = cluster_.connections();
    return cluster_.Retry(
        Route::Controller().OrRpc(), Effect::kOnce, cluster_.NewDeadline(), [&](const Server& server) {
          if (server.is_quorate) {
            const std::string request = requests::EncodeUnregisterBroker({broker});
            return Decoded(connections.CallMethod(server, requests::kUnregisterBroker, request),
                           &requests::DecodeUnregistered)
                .status();
          }
          return connections
              .Exchange<wire::UnregisterBrokerResponse>(server, wire::UnregisterBrokerRequest{broker.value()})
              .status();
        });
  }
  Results<absl::Status> AlterReplicaLogDirs(const std::vector<ReplicaLogDir>& replicas) override {
    return client::AlterReplicaLogDirs(cluster_, replicas);
  }
  Results<FeatureDescription> DescribeFeatures() override { return client::DescribeFeatures(cluster_); }
  absl::Status UpdateFeatures(const std::vector<FeatureChange>& changes, bool validate_only) override {
    constexpr int8_t kUpgrade = 1, kSafeDowngrade = 2;
    wire::UpdateFeaturesRequest request;
    request.validate_only = validate_only;
    for (const FeatureChange& change : changes) {
      request.feature_updates.push_back(
          {change.name, change.level, change.allow_downgrade, change.allow_downgrade ? kSafeDowngrade : kUpgrade});
    }
    const Effect effect = validate_only ? Effect::kNone : Effect::kIdempotent;
    const auto attempt = [&](const Server& server) -> Results<absl::Status> {
      // Require version 1, because version 0 has no validate_only.
      const auto response =
          cluster_.connections().Exchange<wire::UpdateFeaturesResponse>(server, request, {.oldest = 1});
      if (!response.ok()) return response.status();
      std::vector<absl::Status> statuses;
      for (const auto& result : response->results) statuses.push_back(StatusOf(result));
      return statuses;
    };
    const Results<absl::Status> results = RunChange<absl::Status>(cluster_, Route::Controller(), effect, attempt);
    if (!results.ok()) return results.status();
    absl::Status status;
    for (const absl::Status& result : *results) status.Update(result);
    return status;
  }

  // ---- Applications' partitions ----
  absl::StatusOr<PlacementDescription> DescribePlacement() override {
    const auto response = cluster_.Send<wire::DescribePlacementResponse>(wire::DescribePlacementRequest(),
                                                                         Route::Controller(), Effect::kNone);
    if (!response.ok()) return response.status();
    PlacementDescription placement{response->pinned};
    for (const auto& one : response->failing) placement.failing[{one.topic, one.partition}] = NodeId(one.broker_id);
    for (const auto& host : response->hosts) placement.declared_topics[NodeId(host.broker_id)] = host.topics;
    for (const auto& pin : response->pins) {
      std::vector<NodeId>& nodes = placement.pins[{pin.topic, pin.partition}];
      for (const int32_t id : pin.broker_ids) nodes.emplace_back(id);
    }
    return placement;
  }
  Results<PartitionName> ConfirmElections(const std::optional<std::vector<PartitionName>>& partitions) override {
    wire::ConfirmElectionsRequest request;
    request.all = !partitions.has_value();
    for (const PartitionName& name : partitions.value_or(std::vector<PartitionName>()))
      request.partitions.push_back({name.topic, name.partition});
    for (std::vector<PartitionName> confirmed;;) {
      const auto step =
          cluster_.Send<wire::ConfirmElectionsResponse>(request, Route::Controller(), Effect::kIdempotent);
      if (!step.ok()) return step.status();
      for (const auto& each : step->confirmed) confirmed.push_back({each.topic, each.partition});
      if (!step->more) return confirmed;
    }
  }
  absl::StatusOr<int32_t> RebalanceOwners() override {
    wire::RebalanceOwnersRequest request;
    request.forget = true;
    for (int32_t moved = 0;;) {
      const auto step = cluster_.Send<wire::RebalanceOwnersResponse>(request, Route::Controller(), Effect::kIdempotent);
      if (!step.ok()) return step.status();
      moved += step->moved;
      if (!step->more && !std::exchange(request.forget, false)) return moved;
    }
  }

  // ---- ACLs, SCRAM users and client quotas ----
  Results<absl::Status> CreateAcls(const std::vector<AclBinding>& acls) override {
    return client::CreateAcls(cluster_, acls);
  }
  Results<DeletedAcls> DeleteAcls(const std::vector<AclFilter>& filters) override {
    return client::DeleteAcls(cluster_, filters);
  }
  Results<AclBinding> DescribeAcls(const AclFilter& filter) override { return client::DescribeAcls(cluster_, filter); }
  Results<absl::Status> AlterScramUsers(const std::vector<ScramUserChange>& changes) override {
    return client::AlterScramUsers(cluster_, changes);
  }
  Results<ScramUserDescription> DescribeScramUsers(const std::vector<std::string>& names) override {
    return client::DescribeScramUsers(cluster_, names);
  }
  Results<absl::Status> AlterClientQuotas(const std::vector<ClientQuotaChange>& changes, bool validate_only) override {
    return client::AlterClientQuotas(cluster_, changes, validate_only);
  }
  Results<ClientQuota> DescribeClientQuotas(const ClientQuotaFilter& filter) override {
    return client::DescribeClientQuotas(cluster_, filter);
  }

  // ---- Records and groups ----
  Results<PartitionOffset> ListOffsets(const std::vector<TopicPartition>& partitions, int64_t timestamp) override {
    return client::ListOffsets(cluster_, partitions, timestamp);
  }
  Results<PartitionOffset> DeleteRecords(const std::vector<PartitionOffset>& before) override {
    return client::DeleteRecords(cluster_, before);
  }
  Results<GroupListing> ListGroups() override { return client::ListGroups(cluster_); }
  Results<std::string> ListConfiguredGroups() override { return client::ListConfiguredGroups(cluster_); }
  Results<GroupDescription> DescribeGroups(const std::vector<std::string>& groups) override {
    return client::DescribeGroups(cluster_, groups);
  }
  Results<GroupResult> DeleteGroups(const std::vector<std::string>& groups) override {
    return client::DeleteGroups(cluster_, groups);
  }
  Results<PartitionOffset> ListGroupOffsets(const std::string& group) override {
    const Results<OffsetWithMetadata> offsets = client::ListGroupOffsets(cluster_, group);
    if (!offsets.ok()) return offsets.status();
    return WithoutMetadata(*offsets);
  }
  Results<OffsetWithMetadata> ListGroupOffsetsWithMetadata(const std::string& group) override {
    return client::ListGroupOffsets(cluster_, group);
  }
  Results<PartitionOffset> AlterGroupOffsets(const std::string& group,
                                             const std::vector<PartitionOffset>& offsets) override {
    std::vector<OffsetWithMetadata> bare;
    for (const PartitionOffset& offset : offsets) bare.push_back({offset});
    return client::AlterGroupOffsets(cluster_, group, bare);
  }
  Results<PartitionOffset> AlterGroupOffsetsWithMetadata(const std::string& group,
                                                         const std::vector<OffsetWithMetadata>& offsets) override {
    return client::AlterGroupOffsets(cluster_, group, offsets);
  }
  Results<PartitionOffset> DeleteGroupOffsets(const std::string& group,
                                              const std::vector<TopicPartition>& partitions) override {
    return client::DeleteGroupOffsets(cluster_, group, partitions);
  }
  Results<GroupDescription> DescribeShareGroups(const std::vector<std::string>& groups) override {
    return client::DescribeShareGroups(cluster_, groups);
  }
  Results<ShareGroupOffset> ListShareGroupOffsets(const std::string& group) override {
    return client::ListShareGroupOffsets(cluster_, group);
  }
  Results<PartitionOffset> AlterShareGroupOffsets(const std::string& group,
                                                  const std::vector<PartitionOffset>& offsets) override {
    return client::AlterShareGroupOffsets(cluster_, group, offsets);
  }
  absl::Status DeleteShareGroupOffsets(const std::string& group, const std::string& topic) override {
    return client::DeleteShareGroupOffsets(cluster_, group, topic);
  }

  Results<TransactionListing> ListTransactions(const TransactionFilter& filter) override {
    return client::ListTransactions(cluster_, filter);
  }
  Results<TransactionDescription> DescribeTransactions(const std::vector<std::string>& ids) override {
    return client::DescribeTransactions(cluster_, ids);
  }
  Results<PartitionProducers> DescribeProducers(const std::vector<TopicPartition>& partitions) override {
    return client::DescribeProducers(cluster_, partitions);
  }
  Results<PartitionProducers> DescribeProducersOnBroker(NodeId broker,
                                                        const std::vector<TopicPartition>& partitions) override {
    return client::DescribeProducers(cluster_, partitions, broker);
  }
  absl::Status AbortTransaction(const TopicPartition& partition, const ProducerDescription& producer) override {
    return client::AbortTransaction(cluster_, partition, producer);
  }

 private:
  template <typename Description>
  static bool IsStale(const Description& description) {
    return description.stale;
  }
  template <typename Description>
  static bool IsStale(const std::vector<Description>& all) {
    return std::ranges::any_of(all, &Description::stale);
  }
  // A server that is cut off from the quorum keeps responding, so no error would ever make the client leave it.
  template <typename Result>
  absl::StatusOr<Result> LeaveIfStale(absl::StatusOr<Result> result) {
    if (result.ok() && IsStale(*result)) cluster_.LeaveServer();
    return result;
  }

  ClusterClient cluster_;
};

}  // namespace

std::unique_ptr<AdminClient> NewAdminClient(AdminClientOptions options) {
  return std::make_unique<KafkaAdminClient>(std::move(options));
}

ClusterClient* ClusterClientOf(AdminClient& admin) {
  auto* const own = KafkaAdminClient::Recognize(&admin);
  return own == nullptr ? nullptr : own->cluster();
}

}  // namespace quorate::client

namespace quorate {

absl::StatusOr<std::vector<TopicResult>> AdminClient::CreatePartitions(std::vector<NewPartitions>, bool) {
  return Unsupported();
}
absl::StatusOr<std::vector<ResourceDescription>> AdminClient::DescribeConfigs(std::vector<ConfigResource>) {
  return Unsupported();
}
absl::StatusOr<std::vector<ResourceResult>> AdminClient::AlterConfigs(std::vector<ResourceChange>, bool) {
  return Unsupported();
}

absl::StatusOr<std::unique_ptr<AdminClient>> AdminClient::CreateTcp(AdminClientOptions options) {
  if (absl::Status checked = client::ClusterClient::Check(options); !checked.ok()) return checked;
  if (client::LacksTokenSource(options.security)) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "CreateTcp has no OAUTHBEARER: link quorate::client, and use Create");
  }
  if (options.use_grpc) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "CreateTcp has no use_grpc: link quorate::client, and use Create");
  }
  return client::NewAdminClient(std::move(options));
}

}  // namespace quorate
