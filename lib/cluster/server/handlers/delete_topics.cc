// DeleteTopics: deletes topics, which the request identifies by name or by topic id. The active controller does the
// work, in controller/topics.cc.
#include <optional>
#include <string>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/errors.h"
#include "wire/errors.h"
#include "wire/messages/topics.h"

namespace quorate::kafka {
namespace {

using wire::DeleteTopicsRequest;
using wire::DeleteTopicsResponse;

constexpr int16_t kVersionWithIds = 6;

controller::DeleteTopicsRequest ToController(const DeleteTopicsRequest& request, int16_t version) {
  controller::DeleteTopicsRequest to;
  if (version < kVersionWithIds) {
    for (const std::string& name : request.topic_names) to.topics.push_back({.name = name});
    return to;
  }
  for (const DeleteTopicsRequest::DeleteTopicState& topic : request.topics) {
    controller::DeleteTopicsRequest::Topic& requested = to.topics.emplace_back();
    requested.name = topic.name;
    if (!topic.topic_id.is_zero()) requested.id = TopicId(topic.topic_id);
  }
  return to;
}

// Gives each requested topic the same error, because the response has no top-level error code.
DeleteTopicsResponse Refuse(const controller::DeleteTopicsRequest& requested, const absl::Status& status) {
  DeleteTopicsResponse response;
  for (const controller::DeleteTopicsRequest::Topic& topic : requested.topics) {
    DeleteTopicsResponse::DeletableTopicResult& result = response.responses.emplace_back();
    result.name = topic.name;
    result.topic_id = topic.id.value_or(TopicId()).value();
    result.error_code = ErrorCodeOf(status);
    result.error_message = ErrorMessageOf(status);
  }
  return response;
}

DeleteTopicsResponse FromController(const controller::DeleteTopicsRequest& requested,
                                    const controller::DeleteTopicsResponse& reply) {
  DeleteTopicsResponse response;
  // If the request names a topic twice, the response lists it only once.
  absl::flat_hash_set<std::pair<std::string, TopicId>> responded;
  for (size_t i = 0; i < reply.topics.size() && i < requested.topics.size(); ++i) {
    const controller::DeleteTopicsRequest::Topic& named = requested.topics[i];
    if (!responded.emplace(named.name.value_or(""), named.id.value_or(TopicId())).second) continue;
    const controller::DeleteTopicsResponse::Topic& topic = reply.topics[i];
    DeleteTopicsResponse::DeletableTopicResult& result = response.responses.emplace_back();
    result.name = requested.topics[i].name;
    if (!topic.name.empty()) result.name = topic.name;
    result.topic_id = topic.id.is_zero() ? requested.topics[i].id.value_or(TopicId()).value() : topic.id.value();
    result.error_code = ErrorCodeOf(topic.status);
    result.error_message = ErrorMessageOf(topic.status);
  }
  return response;
}

}  // namespace

void ServeDeleteTopics(const Backend& backend, ApiTable* table) {
  table->Serve<DeleteTopicsRequest>(
      {.needs = kByRow, .listeners = kAllListeners},
      [backend](const Call& call, const DeleteTopicsRequest& request, Reply<DeleteTopicsResponse> reply) {
        controller::DeleteTopicsRequest requested = ToController(request, call.version());
        backend.requests->Call(requested, WithTimeout(backend, call, request.timeout_ms, /*quota_error_since=*/5),
                               [requested, reply = std::move(reply)](
                                   const absl::StatusOr<controller::DeleteTopicsResponse>& response) mutable {
                                 std::move(reply)(response.ok() ? FromController(requested, *response)
                                                                : Refuse(requested, response.status()),
                                                  response.status());
                               });
      });
}

}  // namespace quorate::kafka
