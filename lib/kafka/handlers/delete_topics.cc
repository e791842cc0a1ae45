// DeleteTopics, by name or by id.
#include <optional>
#include <string>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "kafka/handlers/backend.h"
#include "kafka/handlers/errors.h"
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
    controller::DeleteTopicsRequest::Topic& asked = to.topics.emplace_back();
    asked.name = topic.name;
    if (!topic.topic_id.is_zero()) asked.id = TopicId(topic.topic_id);
  }
  return to;
}

// Gives each requested topic the same error, because the response has no top-level error code.
DeleteTopicsResponse Refuse(const controller::DeleteTopicsRequest& asked, const absl::Status& status) {
  DeleteTopicsResponse response;
  for (const controller::DeleteTopicsRequest::Topic& topic : asked.topics) {
    DeleteTopicsResponse::DeletableTopicResult& result = response.responses.emplace_back();
    result.name = topic.name;
    result.topic_id = topic.id.value_or(TopicId()).value();
    result.error_code = ErrorCodeOf(status);
    result.error_message = ErrorMessageOf(status);
  }
  return response;
}

DeleteTopicsResponse FromController(const controller::DeleteTopicsRequest& asked,
                                    const controller::DeleteTopicsResponse& answer) {
  DeleteTopicsResponse response;
  absl::flat_hash_set<std::pair<std::string, TopicId>> answered;  // a topic named twice gets one error
  for (size_t i = 0; i < answer.topics.size() && i < asked.topics.size(); ++i) {
    const controller::DeleteTopicsRequest::Topic& named = asked.topics[i];
    if (!answered.emplace(named.name.value_or(""), named.id.value_or(TopicId())).second) continue;
    const controller::DeleteTopicsResponse::Topic& topic = answer.topics[i];
    DeleteTopicsResponse::DeletableTopicResult& result = response.responses.emplace_back();
    result.name = asked.topics[i].name;
    if (!topic.name.empty()) result.name = topic.name;
    result.topic_id = topic.id.is_zero() ? asked.topics[i].id.value_or(TopicId()).value() : topic.id.value();
    result.error_code = ErrorCodeOf(topic.status);
    result.error_message = ErrorMessageOf(topic.status);
  }
  return response;
}

}  // namespace

void ServeDeleteTopics(const Backend& backend, ApiTable* table) {
  table->Serve<DeleteTopicsRequest, DeleteTopicsResponse>(
      {.listeners = kAllListeners},
      [backend](const Call& call, const DeleteTopicsRequest& request, Reply<DeleteTopicsResponse> reply) {
        controller::DeleteTopicsRequest asked = ToController(request, call.version());
        backend.requests->Call(
            asked, WithTimeout(backend, call, request.timeout_ms),
            [asked, reply = std::move(reply)](const absl::StatusOr<controller::DeleteTopicsResponse>& answer) mutable {
              std::move(reply)(answer.ok() ? FromController(asked, *answer) : Refuse(asked, answer.status()));
            });
      });
}

}  // namespace quorate::kafka
