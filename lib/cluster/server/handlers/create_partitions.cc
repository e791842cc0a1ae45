// CreatePartitions: adds partitions to existing topics. The active controller does the work, in
// controller/new_partitions.cc.
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/errors.h"
#include "wire/errors.h"
#include "wire/messages/topics.h"

namespace quorate::kafka {
namespace {

using wire::CreatePartitionsRequest;
using wire::CreatePartitionsResponse;

controller::CreatePartitionsRequest::Topic ToController(const CreatePartitionsRequest::CreatePartitionsTopic& topic) {
  controller::CreatePartitionsRequest::Topic to{topic.name, topic.count};
  if (!topic.assignments.has_value()) return to;
  to.assignments.emplace();
  for (const CreatePartitionsRequest::CreatePartitionsAssignment& assignment : *topic.assignments) {
    ReplicaList& brokers = to.assignments->emplace_back();
    for (const int32_t id : assignment.broker_ids) brokers.push_back(NodeId(id));
  }
  return to;
}

CreatePartitionsResponse::CreatePartitionsTopicResult Show(const std::string& name, const absl::Status& status) {
  CreatePartitionsResponse::CreatePartitionsTopicResult result;
  result.name = name;
  result.error_code = ErrorCodeOf(status);
  // Kafka sends no error message with this code.
  if (result.error_code != wire::kUnknownTopicOrPartition) result.error_message = ErrorMessageOf(status);
  return result;
}

}  // namespace

void ServeCreatePartitions(const Backend& backend, ApiTable* table) {
  table->Serve<CreatePartitionsRequest>(
      {.needs = kByRow, .listeners = kAllListeners},
      [backend](const Call& call, const CreatePartitionsRequest& request, Reply<CreatePartitionsResponse> reply) {
        controller::CreatePartitionsRequest requested;
        requested.validate_only = request.validate_only;
        std::vector<std::string> names;
        for (const CreatePartitionsRequest::CreatePartitionsTopic& topic : request.topics) {
          requested.topics.push_back(ToController(topic));
          names.push_back(topic.name);
        }
        backend.requests->Call(
            std::move(requested), WithTimeout(backend, call, request.timeout_ms, /*quota_error_since=*/3),
            [names = std::move(names),
             reply = std::move(reply)](const absl::StatusOr<controller::CreatePartitionsResponse>& result) mutable {
              CreatePartitionsResponse response;
              if (result.ok()) {
                // If the request names a topic twice, the response lists it only once.
                absl::flat_hash_set<std::string> responded;
                for (const auto& topic : result->topics) {
                  if (!responded.insert(topic.name).second) continue;
                  response.results.push_back(Show(topic.name, topic.status));
                }
              } else {
                for (const std::string& name : names) {
                  response.results.push_back(Show(name, result.status()));
                }
              }
              std::move(reply)(std::move(response), result.status());
            });
      });
}

}  // namespace quorate::kafka
