#include "node/test_cluster/leader_mover.h"

#include <optional>
#include <utility>
#include <vector>

#include "node/test_cluster/cluster_faults.h"
#include "quorate/blocking.h"
#include "quorate/status.h"
#include "wire/codec.h"
#include "wire/messages/find_coordinator.h"
#include "wire/messages/partition_admin.h"

namespace quorate::node {
namespace {

constexpr int32_t kMoveTimeoutMs = 2000;

template <typename Result>
absl::Status StatusOfResult(const Result& result) {
  if (result.error_code == wire::kNone) return absl::OkStatus();
  return MakeKafkaError(result.error_code,
                        result.error_message.value_or(std::string(KafkaErrorName(result.error_code))));
}

}  // namespace

LeaderMover::LeaderMover(std::unique_ptr<net::IoThread> thread, const Endpoint& broker, const ClientSecurity& security)
    : thread_(std::move(thread)) {
  client::ClientConnectionOptions options;
  options.locate = [broker] { return std::optional<Endpoint>(broker); };
  options.client_id = kTestClusterClientId;
  options.credentials = client::Credentials::Of(security);
  connection_ = client::ClientConnection::Make(thread_.get(), std::move(options));
}

template <typename Response, typename Request>
absl::StatusOr<Response> LeaderMover::Call(const Request& request) {
  using Reply = absl::StatusOr<client::ClientCall::Response>;
  client::ClientCall call;
  call.api = &wire::ApiOf(Request::kKey);
  call.timeout = 2 * absl::Milliseconds(kMoveTimeoutMs);
  call.encode = [request](const wire::RequestHeader& header) { return wire::EncodeRequestFrame(header, request); };
  const auto reply = Await<Reply>([&](auto done) {
    call.done = std::move(done);
    connection_->Call(std::move(call));
  });
  if (!reply.ok()) return reply.status();
  return wire::Decode<Response>(reply->body, reply->version);
}

// Moves a partition's leadership to the node `leader` in two steps. Each call takes at most one step:
// 1. A reassignment makes that node the preferred leader. Otherwise an automatic leader rebalance would undo the move.
// 2. Once the node is in the ISR, a preferred leader election makes it the leader.
absl::Status LeaderMover::Advance(const TopicPartition& partition, const PartitionInfo& info, NodeId leader) {
  if (info.replicas.front() != leader) {
    std::vector<int32_t> replicas = {leader.value()};
    const NodeId replaced = info.HasReplica(leader) ? leader : info.replicas.front();
    for (const NodeId replica : info.replicas) {
      if (replica != replaced) replicas.push_back(replica.value());
    }
    wire::AlterPartitionReassignmentsRequest request;
    request.timeout_ms = kMoveTimeoutMs;
    request.topics.push_back({partition.topic, {{partition.partition, replicas}}});
    const auto response = Call<wire::AlterPartitionReassignmentsResponse>(request);
    if (!response.ok()) return response.status();
    if (response->responses.empty() || response->responses[0].partitions.empty()) return StatusOfResult(*response);
    return StatusOfResult(response->responses[0].partitions[0]);
  }
  if (info.leader == leader || !info.InIsr(leader)) return absl::OkStatus();
  wire::ElectLeadersRequest request;
  request.timeout_ms = kMoveTimeoutMs;
  request.topic_partitions.emplace().push_back({partition.topic, {partition.partition}});
  const auto response = Call<wire::ElectLeadersResponse>(request);
  if (!response.ok()) return response.status();
  const auto& results = response->replica_election_results;
  return results.empty() || results[0].partition_result.empty() ? absl::OkStatus()
                                                                : StatusOfResult(results[0].partition_result[0]);
}

absl::Status LeaderMover::FindCoordinator(KeyType type, const std::string& key) {
  const auto response =
      Call<wire::FindCoordinatorResponse>(wire::FindCoordinatorRequest{key, static_cast<int8_t>(type), {key}});
  if (!response.ok()) return response.status();
  return response->coordinators.empty() ? StatusOfResult(*response) : StatusOfResult(response->coordinators[0]);
}

}  // namespace quorate::node
