// CreateTopics. The controller decides it in controller/topics.cc.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/requests/admin/mutations.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/admin_wire.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/request_rules.h"
#include "cluster/requests/strict_parse.h"
#include "config/option_fields.h"
#include "quorate/limits.h"
#include "quorate/v1/admin.pb.h"

namespace quorate::requests {

std::string EncodeCreateTopics(const controller::CreateTopicsRequest& request) {
  v1::CreateTopicsRequest out;
  out.set_validate_only(request.validate_only);
  for (const controller::CreateTopicsRequest::Topic& topic : request.topics) {
    v1::TopicToCreate* to = out.add_topics();
    to->set_name(topic.name);
    to->set_partitions(topic.partitions);
    to->set_replication_factor(topic.replication_factor);
    // Sort the assignments, because release 0.1 accepts them only in partition order. In a valid request, each
    // partition number then equals its position in the list, and needn't be sent. A number that differs from its
    // position is sent, so that the server can refuse the request.
    std::vector<controller::CreateTopicsRequest::Assignment> partitions = topic.assignments;
    std::stable_sort(partitions.begin(), partitions.end(),
                     [](const auto& a, const auto& b) { return a.partition < b.partition; });
    for (const controller::CreateTopicsRequest::Assignment& partition : partitions) {
      const bool in_order = partition.partition == to->assignments_size();
      v1::ReplicaAssignment* assignment = to->add_assignments();
      if (!in_order) assignment->set_partition(partition.partition);
      for (const NodeId broker : partition.brokers) assignment->add_broker_ids(broker.value());
    }
    for (const controller::CreateTopicsRequest::Config& config : topic.configs) {
      v1::ConfigEntry* entry = to->add_configs();
      entry->set_key(config.key);
      if (config.value.has_value()) entry->set_value(*config.value);
    }
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::CreateTopicsRequest> DecodeCreateTopics(absl::string_view bytes, bool* forwarded) {
  v1::CreateTopicsRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  if (absl::Status bad = CheckTopicCount(in.topics_size()); !bad.ok()) return bad;
  *forwarded = in.forwarded();
  controller::CreateTopicsRequest request;
  request.validate_only = in.validate_only();
  for (const v1::TopicToCreate& topic : in.topics()) {
    if (absl::Status bad = CheckName(topic.name()); !bad.ok()) return bad;
    if (topic.assignments_size() > limits::kPartitionsPerTopicMax) {
      return Invalid(absl::StrCat("a topic has at most ", limits::kPartitionsPerTopicMax, " partitions, not ",
                                  topic.assignments_size()));
    }
    controller::CreateTopicsRequest::Topic to;
    to.name = topic.name();
    to.partitions = topic.has_partitions() ? topic.partitions() : -1;
    to.replication_factor = topic.has_replication_factor() ? topic.replication_factor() : -1;
    for (const v1::ReplicaAssignment& assignment : topic.assignments()) {
      controller::CreateTopicsRequest::Assignment brokers;
      brokers.partition =
          assignment.has_partition() ? assignment.partition() : static_cast<int32_t>(to.assignments.size());
      for (const int32_t broker : assignment.broker_ids()) brokers.brokers.push_back(NodeId(broker));
      to.assignments.push_back(std::move(brokers));
    }
    if (topic.configs_size() > static_cast<int>(limits::kRecordsPerOperationMax)) {
      return Invalid(absl::StrCat("a topic has at most ", limits::kRecordsPerOperationMax, " settings, not ",
                                  topic.configs_size()));
    }
    for (const v1::ConfigEntry& config : topic.configs()) {
      to.configs.push_back({config.key(), config.has_value() ? std::optional(config.value()) : std::nullopt});
    }
    request.topics.push_back(std::move(to));
  }
  return request;
}

std::string EncodeCreated(const controller::CreateTopicsResponse& response, const controller::CreateTopicsRequest&) {
  v1::CreateTopicsResponse out;
  for (const controller::CreateTopicsResponse::Topic& topic : response.topics) {
    v1::TopicOutcome* to = out.add_topics();
    to->set_name(topic.name);
    if (!topic.status.ok()) {
      ToWire(topic.status, to->mutable_error());
      continue;
    }
    if (!topic.id.is_zero()) to->set_topic_id(topic.id.ToString());
    to->set_partitions(topic.partitions);
    to->set_replication_factor(topic.replication_factor);
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::CreateTopicsResponse> DecodeCreated(absl::string_view bytes) {
  v1::CreateTopicsResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  controller::CreateTopicsResponse response;
  for (const v1::TopicOutcome& topic : in.topics()) {
    absl::StatusOr<TopicId> id = TopicIdFromWire(topic);
    if (!id.ok()) return id.status();
    controller::CreateTopicsResponse::Topic& to = response.topics.emplace_back();
    to.name = topic.name();
    if (topic.has_error()) to.status = FromWire(topic.error());
    to.id = *id;
    to.partitions = topic.partitions();
    to.replication_factor = topic.replication_factor();
  }
  return response;
}

namespace {

Verdict JudgeCreateTopics(const RuleInput& p, const controller::CreateTopicsRequest& request) {
  using Response = controller::CreateTopicsResponse;
  if (p.access.Allows(AclOperation::kCreate, security::Resource::Cluster())) return {};
  return EachItem(request, &controller::CreateTopicsRequest::topics, &Response::topics, [&](const auto& topic) {
    Response::Topic result;
    result.name = topic.name;
    result.status = p.access.Check(AclOperation::kCreate, security::Resource::Topic(topic.name));
    return result;
  });
}

void AuditCreateTopics(const controller::CreateTopicsRequest& request, const controller::CreateTopicsResponse& response,
                       AuditLines* lines) {
  if (request.validate_only) return;
  for (size_t i = 0; i < std::min(request.topics.size(), response.topics.size()); ++i) {
    const controller::CreateTopicsResponse::Topic& topic = response.topics[i];
    if (!topic.status.ok()) continue;
    const std::string configs = absl::StrJoin(request.topics[i].configs, " ", [](std::string* out, const auto& config) {
      absl::StrAppend(out, config.key, "=", LoggedValue(config::Resource::kTopic, config.key, config.value));
    });
    lines->push_back(absl::StrCat("event=topic_created topic=", topic.name, " partitions=", topic.partitions,
                                  " replication_factor=", topic.replication_factor, " configs=", LoggedText(configs)));
  }
}

double PartitionsOfNewTopics(const controller::CreateTopicsRequest& request,
                             const controller::CreateTopicsResponse* response, const MetadataImage& /*image*/,
                             const config::Values& file) {
  return SumTopics(request, response, [&](const auto& topic) -> int64_t {
    if (!topic.assignments.empty()) return static_cast<int64_t>(topic.assignments.size());
    return topic.partitions < 0 ? config::BrokerNumber(file, "num.partitions") : topic.partitions;
  });
}

}  // namespace

void AddCreateTopics(RequestTable* table) {
  AddProtoRequest<controller::CreateTopicsRequest>(
      table, {kCreateTopics, &EncodeCreateTopics, &DecodeCreateTopics, &EncodeCreated, &DecodeCreated},
      {.level = kQuorateVersionMin,
       .needs = &JudgeCreateTopics,
       .decide = &controller::Controller::CreateTopics,
       .audit = &AuditCreateTopics,
       .mutations = &PartitionsOfNewTopics});
}

}  // namespace quorate::requests
