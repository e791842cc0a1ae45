// ElectLeaders: preferred and unclean elections (KIP-183, KIP-460). The active controller does the work, in
// controller/leader_elections.cc.
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/errors.h"
#include "quorate/status.h"
#include "wire/errors.h"
#include "wire/messages/partition_admin.h"

namespace quorate::kafka {
namespace {

using wire::ElectLeadersRequest;
using wire::ElectLeadersResponse;
using Partitions = std::vector<controller::ElectLeadersRequest::Partition>;

enum ElectionType : int8_t { kPreferred = 0, kUnclean = 1 };

std::optional<Partitions> ToController(const ElectLeadersRequest& request) {
  if (!request.topic_partitions.has_value()) return std::nullopt;
  Partitions partitions;
  for (const ElectLeadersRequest::TopicPartitions& topic : *request.topic_partitions) {
    for (const int32_t partition : topic.partitions) partitions.push_back({topic.topic, partition});
  }
  return partitions;
}

// Appends one partition's result. The caller must add a topic's partitions consecutively, so that they share one entry.
void Add(const std::string& topic, int32_t partition, const absl::Status& status, ElectLeadersResponse* response) {
  auto& topics = response->replica_election_results;
  if (topics.empty() || topics.back().topic != topic) topics.emplace_back().topic = topic;
  topics.back().partition_result.push_back({partition, ErrorCodeOf(status), ErrorMessageOf(status)});
}

// Sets the error at the top level and in each partition, because version 0 has no top-level error code.
ElectLeadersResponse Refuse(const std::optional<Partitions>& requested, const absl::Status& status) {
  ElectLeadersResponse response;
  response.error_code = ErrorCodeOf(status);
  for (const auto& partition : requested.value_or(Partitions())) {
    Add(partition.topic, partition.partition, status, &response);
  }
  return response;
}

}  // namespace

void ServeElectLeaders(const Backend& backend, ApiTable* table) {
  table->Serve<ElectLeadersRequest>(
      {.needs = kByRow, .listeners = kAllListeners},
      [backend](const Call& call, const ElectLeadersRequest& request, Reply<ElectLeadersResponse> reply) {
        std::optional<Partitions> requested = ToController(request);
        if (request.election_type != kPreferred && request.election_type != kUnclean) {
          return std::move(reply)(Refuse(
              requested,
              MakeKafkaError(wire::kInvalidRequest, absl::StrCat("Unknown election type ", request.election_type))));
        }
        controller::ElectLeadersRequest to{request.election_type == kUnclean, requested};
        backend.requests->Call(std::move(to), WithTimeout(backend, call, request.timeout_ms),
                               [requested = std::move(requested), reply = std::move(reply)](
                                   const absl::StatusOr<controller::ElectLeadersResponse>& result) mutable {
                                 if (!result.ok())
                                   return std::move(reply)(Refuse(requested, result.status()), result.status());
                                 ElectLeadersResponse response;
                                 for (const auto& partition : result->partitions) {
                                   Add(partition.topic, partition.partition, partition.status, &response);
                                 }
                                 std::move(reply)(std::move(response));
                               });
      });
}

}  // namespace quorate::kafka
