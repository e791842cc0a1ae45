// DeleteTopics. The controller decides it in controller/topics.cc.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "cluster/requests/admin/mutations.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/admin_wire.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/request_rules.h"
#include "cluster/requests/strict_parse.h"
#include "config/option_fields.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "quorate/v1/admin.pb.h"

namespace quorate::requests {

bool HasIds(const controller::DeleteTopicsRequest& request) {
  return std::any_of(request.topics.begin(), request.topics.end(),
                     [](const auto& topic) { return topic.id.has_value(); });
}

std::string EncodeDeleteTopics(const controller::DeleteTopicsRequest& request) {
  v1::DeleteTopicsRequest out;
  const bool by_name = !HasIds(request);
  for (const controller::DeleteTopicsRequest::Topic& topic : request.topics) {
    if (by_name) {  // release 0.1 can delete only by name
      out.add_names(topic.name.value_or(""));
      continue;
    }
    v1::TopicToDelete* to = out.add_topics();
    if (topic.name.has_value()) to->set_name(*topic.name);
    if (topic.id.has_value()) to->set_topic_id(topic.id->ToString());
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::DeleteTopicsRequest> DecodeDeleteTopics(absl::string_view bytes, bool* forwarded) {
  v1::DeleteTopicsRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  if (absl::Status bad = CheckTopicCount(in.names_size() + in.topics_size()); !bad.ok()) return bad;
  *forwarded = in.forwarded();
  controller::DeleteTopicsRequest request;
  for (const std::string& name : in.names()) {
    if (absl::Status bad = CheckName(name); !bad.ok()) return bad;
    request.topics.emplace_back().name = name;
  }
  for (const v1::TopicToDelete& topic : in.topics()) {
    if (absl::Status bad = CheckName(topic.name()); !bad.ok()) return bad;
    controller::DeleteTopicsRequest::Topic& to = request.topics.emplace_back();
    if (topic.topic_id().empty()) {
      to.name = topic.name();
      continue;
    }
    absl::StatusOr<Uuid> id = Uuid::Parse(topic.topic_id());
    if (!id.ok()) return id.status();
    to.id = TopicId(*id);
    // The controller refuses a topic that has both a name and an id, so the name must reach it.
    if (!topic.name().empty()) to.name = topic.name();
  }
  return request;
}

std::string EncodeDeleted(const controller::DeleteTopicsResponse& response,
                          const controller::DeleteTopicsRequest& requested) {
  v1::DeleteTopicsResponse out;
  for (size_t i = 0; i < response.topics.size(); ++i) {
    const controller::DeleteTopicsResponse::Topic& topic = response.topics[i];
    v1::TopicOutcome* to = out.add_topics();
    const bool unnamed = topic.name.empty() && i < requested.topics.size();
    to->set_name(unnamed ? requested.topics[i].name.value_or("") : topic.name);
    if (!topic.status.ok()) ToWire(topic.status, to->mutable_error());
    if (!topic.id.is_zero()) to->set_topic_id(topic.id.ToString());
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::DeleteTopicsResponse> DecodeDeleted(absl::string_view bytes) {
  v1::DeleteTopicsResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  controller::DeleteTopicsResponse response;
  for (const v1::TopicOutcome& topic : in.topics()) {
    absl::StatusOr<TopicId> id = TopicIdFromWire(topic);
    if (!id.ok()) return id.status();
    controller::DeleteTopicsResponse::Topic& to = response.topics.emplace_back();
    to.name = topic.name();
    if (topic.has_error()) to.status = FromWire(topic.error());
    to.id = *id;
  }
  return response;
}

namespace {

std::optional<TopicInfo> FindToDelete(const MetadataImage& image, const controller::DeleteTopicsRequest::Topic& topic) {
  return topic.id.has_value() ? image.FindTopic(*topic.id) : image.FindTopic(topic.name.value_or(""));
}

// Authorizes the deletion of one topic. If the request gives only the topic's id, the result reveals the topic's name
// only to a client with DESCRIBE permission.
controller::DeleteTopicsResponse::Topic JudgeDeletion(const RuleInput& p,
                                                      const controller::DeleteTopicsRequest::Topic& topic) {
  controller::DeleteTopicsResponse::Topic result{topic.name.value_or(""), topic.id.value_or(TopicId()), {}};
  if (topic.name.has_value() == topic.id.has_value()) {
    result.status = MakeKafkaError(kafka_errors::kInvalidRequest, "Exactly one of topic name and id must be given.");
    return result;
  }
  const std::optional<TopicInfo> found = FindToDelete(p.image, topic);
  if (!found.has_value() && topic.id.has_value()) {
    result.status = MakeKafkaError(kafka_errors::kUnknownTopicId, "This server does not host this topic ID.");
    return result;
  }
  const auto resource = security::Resource::Topic(found.has_value() ? found->name : absl::string_view(*topic.name));
  result.status = p.access.Check(AclOperation::kDescribe, resource);
  if (!result.status.ok()) return result;
  result.name = std::string(resource.name);
  result.status =
      found.has_value() || p.access.Allows(AclOperation::kDelete, resource)
          ? p.access.Check(AclOperation::kDelete, resource)
          : MakeKafkaError(kafka_errors::kUnknownTopicOrPartition, "This server does not host this topic-partition.");
  return result;
}

Verdict JudgeDeleteTopics(const RuleInput& p, const controller::DeleteTopicsRequest& request) {
  if (p.access.Allows(AclOperation::kDelete, security::Resource::Cluster())) return {};
  return EachItem(request, &controller::DeleteTopicsRequest::topics, &controller::DeleteTopicsResponse::topics,
                  [&](const auto& topic) { return JudgeDeletion(p, topic); });
}

void AuditDeleteTopics(const controller::DeleteTopicsRequest& /*request*/,
                       const controller::DeleteTopicsResponse& response, AuditLines* lines) {
  for (const controller::DeleteTopicsResponse::Topic& topic : response.topics) {
    if (topic.status.ok()) lines->push_back(absl::StrCat("event=topic_deleted topic=", topic.name));
  }
}

double PartitionsOfDeletedTopics(const controller::DeleteTopicsRequest& request,
                                 const controller::DeleteTopicsResponse* response, const MetadataImage& image,
                                 const config::Values& /*file*/) {
  return SumTopics(request, response, [&](const auto& topic) -> int64_t {
    const std::optional<TopicInfo> found = FindToDelete(image, topic);
    return found.has_value() ? found->partition_count : 0;
  });
}

// The active controller knows only its own file, so the key would otherwise do nothing in a broker's.
absl::Status CheckDeletionEnabled(const config::Values& file) {
  if (config::BrokerNumber(file, "delete.topic.enable") != 0) return absl::OkStatus();
  return MakeKafkaError(kafka_errors::kTopicDeletionDisabled, "Topics can't be deleted: delete.topic.enable is false.");
}

}  // namespace

void AddDeleteTopics(RequestTable* table) {
  AddProtoRequest<controller::DeleteTopicsRequest>(
      table, {kDeleteTopics, &EncodeDeleteTopics, &DecodeDeleteTopics, &EncodeDeleted, &DecodeDeleted},
      {.level = kQuorateVersionMin,
       .needs = &JudgeDeleteTopics,
       .decide = &controller::Controller::DeleteTopics,
       .audit = &AuditDeleteTopics,
       .mutations = &PartitionsOfDeletedTopics,
       .check_enabled = &CheckDeletionEnabled});
}

}  // namespace quorate::requests
