// A three-node cluster that enforces ACLs and runs on a simulated clock. Tests can send requests as any principal.
#ifndef QUORATE_TESTS_CLUSTER_AUTH_GUARDED_CLUSTER_H_
#define QUORATE_TESTS_CLUSTER_AUTH_GUARDED_CLUSTER_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/batches/batch_builder.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/methods.h"
#include "cluster/server/rpc_replica_channel.h"
#include "node/records_fixture.h"
#include "transport/in_process.h"
#include "wire/codec.h"
#include "wire/frame.h"
#include "wire/messages/fetch.h"
#include "wire/messages/produce.h"

namespace quorate::node {

// The cluster has the topics "open" and "secret", each with one partition on all three nodes. The nodes call each other
// as the principal "User:node", which is a super user.
class GuardedCluster : public RecordsCluster {
 public:
  explicit GuardedCluster(DataPlane* plane = nullptr) : RecordsCluster(3) {
    for (int id = 1; id <= 3; ++id) At(id).data_plane = plane;
    Wrap([this](const std::shared_ptr<NodeNetwork>&) { return NewInProcessNodeNetwork(&network(), "User:node"); });
    Configure([](NodeOptions& options) {
      options.security.authorizer = {.enabled = true, .super_users = {"User:node"}};
      options.broker.offsets_topic_partitions = options.broker.transaction_log_partitions = 1;
    });
    StartAll();
    REQUIRE(Await([this] { return Image(1)->quorate_version() == kQuorateVersionMax; }));
    for (const char* topic : {"open", "secret"}) REQUIRE(Create(1, topic, 1, 3).ok());
    AwaitImages();
  }

  absl::StatusOr<std::string> CallAs(const std::string& user, const Endpoint& to, absl::string_view method,
                                     std::string payload) {
    const std::unique_ptr<RpcClient> client = transport::MakeRpcClientAs(network(), "User:" + user);
    std::optional<absl::StatusOr<std::string>> response;
    client->Call(to, method, std::move(payload), absl::Seconds(20),
                 [&](absl::StatusOr<std::string> bytes) { response = std::move(bytes); });
    REQUIRE(Await([&] { return response.has_value(); }));
    return *std::move(response);
  }

  // Sends a Kafka request as `user`. An error means that the node closed the connection. Version -1 means the newest.
  template <typename Response, typename Request>
  absl::StatusOr<Response> TryAs(const std::string& user, int node, const Request& request, int16_t version = -1) {
    const wire::Api& api = wire::ApiOf(Request::kKey);
    if (version < 0) version = api.max_version;
    const std::string frame = wire::Join(wire::EncodeRequestFrame({&api, version, 1, "test"}, request));
    absl::StatusOr<std::string> bytes =
        CallAs(user, Clients(node), kafka::kKafkaCall, frame.substr(wire::kFrameLengthBytes));
    if (!bytes.ok()) return bytes.status();
    const auto owner = std::make_shared<const std::string>(*std::move(bytes));
    const absl::StatusOr<wire::ResponseFrame> response = wire::DecodeResponseFrame(*owner, api, version);
    if (!response.ok()) return response.status();
    return wire::Decode<Response>(response->body, version, owner);
  }
  template <typename Response, typename Request>
  Response AskAs(const std::string& user, int node, const Request& request, int16_t version = -1) {
    absl::StatusOr<Response> response = TryAs<Response>(user, node, request, version);
    INFO(response.status());
    REQUIRE(response.ok());
    return *std::move(response);
  }

  void Grant(const std::string& user, AclOperation operation, AclResourceType type, const std::string& name,
             AclPermission permission = AclPermission::kAllow) {
    const AclBinding acl{type, name, AclPatternType::kLiteral, "User:" + user, "*", operation, permission};
    const auto created = CallAs("node", Clients(1), requests::kCreateAcls, requests::EncodeCreateAcls({{acl}}));
    REQUIRE(created.ok());
    REQUIRE(requests::DecodeAclsCreated(*created)->results.front().ok());
    AwaitImages();
  }
  void Limit(const std::string& user, absl::string_view key, double value) {
    const ClientQuotaChange change{{.user = user.empty() ? QuotaName::Default() : QuotaName::Of(user)},
                                   {{std::string(key), value}}};
    REQUIRE(
        CallAs("node", Clients(1), requests::kAlterClientQuotas, requests::EncodeAlterClientQuotas({{change}})).ok());
    AwaitImages();
  }

  void AwaitImages() {
    const Offset end = Image(AwaitController())->provenance().end;
    REQUIRE(Await([&] {
      return Image(1)->provenance().end >= end && Image(2)->provenance().end >= end &&
             Image(3)->provenance().end >= end;
    }));
  }
  Uuid IdOf(const std::string& topic) { return Image(1)->FindTopic(topic)->id.value(); }
  int LeaderOf(const std::string& topic) { return Partition(1, topic, 0)->leader.value(); }

  // ProduceTo and FetchOf set both the topic name and the topic id, so their requests work in every API version.
  wire::ProduceRequest ProduceTo(const std::string& topic, size_t bytes = 5) {
    const std::string value(bytes, 'v');
    wire::BatchBuilder builder({});
    wire::NewRecord record;
    record.value = value;
    builder.Add(record);
    batches_.push_back(std::make_unique<std::string>(builder.Build()));
    return {std::nullopt, -1, 5000, {{topic, IdOf(topic), {{0, *batches_.back()}}}}};
  }
  wire::FetchRequest FetchOf(const std::string& topic) {
    wire::FetchRequest request;
    request.topics.push_back({topic, IdOf(topic), {}});
    request.topics[0].partitions.emplace_back().partition_max_bytes = 1 << 20;
    return request;
  }

 private:
  std::vector<std::unique_ptr<std::string>> batches_;
};

}  // namespace quorate::node

#endif  // QUORATE_TESTS_CLUSTER_AUTH_GUARDED_CLUSTER_H_
