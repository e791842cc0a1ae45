// AlterPartitionReassignments: starts and cancels reassignments (KIP-455). The active controller does the work, in
// controller/reassignments.cc.
#include <cstdint>
#include <utility>

#include "kafka/handlers/backend.h"
#include "kafka/handlers/errors.h"
#include "wire/messages/partition_admin.h"

namespace quorate::kafka {
namespace {

controller::AlterReassignmentsRequest ToReassignments(const wire::AlterPartitionReassignmentsRequest& request) {
  controller::AlterReassignmentsRequest to;
  to.allow_replication_factor_change = request.allow_replication_factor_change;
  for (const auto& topic : request.topics) {
    for (const auto& partition : topic.partitions) {
      to.partitions.push_back({topic.name, partition.partition_index});
      if (!partition.replicas.has_value()) continue;
      ReplicaList& replicas = to.partitions.back().replicas.emplace();
      for (const int32_t broker : *partition.replicas) replicas.push_back(NodeId(broker));
    }
  }
  return to;
}

wire::AlterPartitionReassignmentsResponse FromReassignments(
    const absl::StatusOr<controller::AlterReassignmentsResponse>& result) {
  wire::AlterPartitionReassignmentsResponse response;
  response.error_code = ErrorCodeOf(result.status());
  response.error_message = ErrorMessageOf(result.status());
  if (!result.ok()) return response;
  for (const auto& partition : result->partitions) {
    auto& topics = response.responses;
    if (topics.empty() || topics.back().name != partition.topic) topics.emplace_back().name = partition.topic;
    topics.back().partitions.push_back(
        {partition.partition, ErrorCodeOf(partition.status), ErrorMessageOf(partition.status)});
  }
  return response;
}

}  // namespace

void ServeAlterReassignments(const Backend& backend, ApiTable* table) {
  using Request = wire::AlterPartitionReassignmentsRequest;
  using Response = wire::AlterPartitionReassignmentsResponse;
  table->Serve<Request, Response>(
      {.listeners = kAllListeners}, [backend](const Call& call, const Request& request, Reply<Response> reply) {
        backend.requests->Call(ToReassignments(request), WithTimeout(backend, call, request.timeout_ms),
                               [may_change = request.allow_replication_factor_change, reply = std::move(reply)](
                                   const absl::StatusOr<controller::AlterReassignmentsResponse>& result) mutable {
                                 Response response = FromReassignments(result);
                                 response.allow_replication_factor_change = may_change;
                                 std::move(reply)(std::move(response), result.status());
                               });
      });
}

}  // namespace quorate::kafka
