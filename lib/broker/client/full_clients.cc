// The factories of the clients that can fall back to gRPC, and fetch OAuth tokens.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/oauth/token_fetcher.h"
#include "cluster/client/cluster_client.h"
#include "cluster/client/factories.h"
#include "quorate/broker_versions.h"
#include "quorate/inspection_client.h"
#include "quorate/kafka_errors.h"
#include "quorate/maintenance_client.h"
#include "quorate/status.h"
#include "quorate/transport_adapters.h"

namespace quorate {
namespace {

std::unique_ptr<RpcClient> NewGrpcFallback(const client::Credentials& credentials) {
  GrpcRpcClientOptions options;
  if (credentials.tls != nullptr) options.tls = TlsOptions{.context = credentials.tls};
  return NewGrpcRpcClient(std::move(options));
}

}  // namespace

absl::StatusOr<std::unique_ptr<AdminClient>> AdminClient::Create(AdminClientOptions options) {
  if (absl::Status checked = client::ClusterClient::Check(options); !checked.ok()) return checked;
  if (client::LacksTokenSource(options.security)) {
    OAuthLoginOptions& login = options.security.sasl->oauth;
    login.source = oauth::StartTokenSource(login, NullLogSink());
  }
  return client::NewAdminClient(std::move(options), &NewGrpcFallback);
}

absl::StatusOr<std::unique_ptr<OwnerClient>> OwnerClient::Create(OwnerClientOptions options) {
  return client::NewOwnerClient(std::move(options), &AdminClient::Create);
}

// ---- Forwarding wrappers --------------------------------------------------------------------------------------------
//
// MaintenanceClient, InspectionClient and DescribeBrokerVersions each expose a part of AdminClient as public API. They
// forward every call to an AdminClient.

namespace {

class MaintenanceForward final : public MaintenanceClient {
 public:
  explicit MaintenanceForward(std::unique_ptr<AdminClient> admin) : admin_(std::move(admin)) {}

  absl::StatusOr<std::vector<ElectionResult>> ElectLeaders(
      Election election, std::optional<std::vector<PartitionName>> partitions) override {
    return admin_->ElectLeaders(election, std::move(partitions));
  }
  absl::Status UnregisterBroker(NodeId broker) override { return admin_->UnregisterBroker(broker); }

 private:
  const std::unique_ptr<AdminClient> admin_;
};

class InspectionForward final : public InspectionClient {
 public:
  explicit InspectionForward(std::unique_ptr<AdminClient> admin) : admin_(std::move(admin)) {}

  absl::StatusOr<std::string> ClusterName() override { return admin_->ClusterName(); }
  absl::StatusOr<std::vector<BrokerLogDirs>> DescribeLogDirs(std::optional<std::vector<NodeId>> brokers) override {
    return admin_->DescribeLogDirs(std::move(brokers));
  }
  absl::StatusOr<AssignedGroup> DescribeGroup(const std::string& group) override {
    const absl::StatusOr<std::vector<GroupDescription>> groups = admin_->DescribeGroups({group});
    if (!groups.ok()) return groups.status();
    const GroupDescription& found = groups->front();
    if (!found.status.ok()) return found.status;
    if (!found.epoch.has_value()) {
      return MakeKafkaError(kafka_errors::kGroupIdNotFound, absl::StrCat("Group ", group, " is not a consumer group."));
    }
    AssignedGroup result{group, found.state, found.assignor, *found.epoch, found.assignment_epoch.value_or(0), {}};
    for (const GroupMemberDescription& member : found.members) {
      result.members.push_back({member.member_id, member.instance_id, member.client_id, member.host,
                                member.epoch.value_or(0), Convert(member.assignment),
                                Convert(member.target_assignment)});
    }
    return result;
  }

 private:
  static std::vector<AssignedMember::Partition> Convert(const std::vector<TopicPartition>& from) {
    std::vector<AssignedMember::Partition> partitions;
    for (const TopicPartition& partition : from) partitions.push_back({partition.topic, partition.partition});
    return partitions;
  }

  const std::unique_ptr<AdminClient> admin_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<MaintenanceClient>> MaintenanceClient::Create(AdminClientOptions options) {
  absl::StatusOr<std::unique_ptr<AdminClient>> admin = AdminClient::Create(std::move(options));
  if (!admin.ok()) return admin.status();
  return std::make_unique<MaintenanceForward>(*std::move(admin));
}

absl::StatusOr<std::unique_ptr<InspectionClient>> InspectionClient::Create(InspectionClientOptions options) {
  absl::StatusOr<std::unique_ptr<AdminClient>> admin = AdminClient::Create(
      {.servers = std::move(options.servers), .timeout = options.timeout, .security = std::move(options.security)});
  if (!admin.ok()) return admin.status();
  return std::make_unique<InspectionForward>(*std::move(admin));
}

absl::StatusOr<std::vector<BrokerVersions>> DescribeBrokerVersions(const std::vector<Endpoint>& servers,
                                                                   absl::Duration timeout) {
  const absl::StatusOr<std::unique_ptr<AdminClient>> admin =
      AdminClient::Create({.servers = servers, .timeout = timeout});
  if (!admin.ok()) return admin.status();
  return (*admin)->DescribeBrokerVersions();
}

}  // namespace quorate
