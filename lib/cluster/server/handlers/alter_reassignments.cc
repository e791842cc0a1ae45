// AlterPartitionReassignments: starts and cancels reassignments (KIP-455). The active controller does the work, in
// controller/reassignments.cc.
#include <cstdint>
#include <string>
#include <utility>

#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/errors.h"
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

// An error of the whole request is repeated in each partition. The Java client needs an entry for every partition, and
// reports UNKNOWN_SERVER_ERROR otherwise.
wire::AlterPartitionReassignmentsResponse FromReassignments(
    const controller::AlterReassignmentsRequest& requested,
    const absl::StatusOr<controller::AlterReassignmentsResponse>& result) {
  wire::AlterPartitionReassignmentsResponse response;
  response.allow_replication_factor_change = requested.allow_replication_factor_change;
  response.error_code = ErrorCodeOf(result.status());
  response.error_message = ErrorMessageOf(result.status());
  const auto add = [&topics = response.responses](const std::string& topic, int32_t index, const absl::Status& status) {
    if (topics.empty() || topics.back().name != topic) topics.emplace_back().name = topic;
    topics.back().partitions.push_back({index, ErrorCodeOf(status), ErrorMessageOf(status)});
  };
  if (result.ok()) {
    for (const auto& partition : result->partitions) add(partition.topic, partition.partition, partition.status);
  } else {
    for (const auto& partition : requested.partitions) add(partition.topic, partition.partition, result.status());
  }
  return response;
}

}  // namespace

void ServeAlterReassignments(const Backend& backend, ApiTable* table) {
  using Request = wire::AlterPartitionReassignmentsRequest;
  using Response = wire::AlterPartitionReassignmentsResponse;
  table->Serve<Request>({.needs = kByRow, .listeners = kAllListeners},
                        [backend](const Call& call, const Request& request, Reply<Response> reply) {
                          controller::AlterReassignmentsRequest requested = ToReassignments(request);
                          backend.requests->Call(
                              requested, WithTimeout(backend, call, request.timeout_ms),
                              [requested, reply = std::move(reply)](
                                  const absl::StatusOr<controller::AlterReassignmentsResponse>& result) mutable {
                                std::move(reply)(FromReassignments(requested, result), result.status());
                              });
                        });
}

}  // namespace quorate::kafka
