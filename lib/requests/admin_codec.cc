#include "requests/admin_codec.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorate/v1/admin.pb.h"
#include "requests/admin_wire.h"
#include "requests/strict_parse.h"

namespace quorate::requests {

bool HasConfigs(const controller::CreateTopicsRequest& request) {
  return std::any_of(request.topics.begin(), request.topics.end(),
                     [](const auto& topic) { return !topic.configs.empty(); });
}

bool HasIds(const controller::DeleteTopicsRequest& request) {
  return std::any_of(request.topics.begin(), request.topics.end(),
                     [](const auto& topic) { return topic.id.has_value(); });
}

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

namespace {

absl::StatusOr<TopicId> IdFromWire(const v1::TopicOutcome& topic) {
  if (topic.topic_id().empty()) return TopicId();
  absl::StatusOr<Uuid> id = Uuid::Parse(topic.topic_id());
  if (!id.ok()) return id.status();
  return TopicId(*id);
}

}  // namespace

absl::StatusOr<controller::CreateTopicsResponse> DecodeCreated(absl::string_view bytes) {
  v1::CreateTopicsResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  controller::CreateTopicsResponse response;
  for (const v1::TopicOutcome& topic : in.topics()) {
    absl::StatusOr<TopicId> id = IdFromWire(topic);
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

absl::StatusOr<controller::DeleteTopicsResponse> DecodeDeleted(absl::string_view bytes) {
  v1::DeleteTopicsResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  controller::DeleteTopicsResponse response;
  for (const v1::TopicOutcome& topic : in.topics()) {
    absl::StatusOr<TopicId> id = IdFromWire(topic);
    if (!id.ok()) return id.status();
    controller::DeleteTopicsResponse::Topic& to = response.topics.emplace_back();
    to.name = topic.name();
    if (topic.has_error()) to.status = FromWire(topic.error());
    to.id = *id;
  }
  return response;
}

// ---- Shared by the codecs (admin_wire.h) ---------------------------------------------------------------

void ToWire(const absl::Status& status, v1::ErrorInfo* out) {
  const int16_t kafka = KafkaErrorOf(status);
  out->set_kafka_code(kafka);
  const absl::string_view name = kafka != 0 ? KafkaErrorName(kafka) : ToString(ReasonOf(status));
  out->set_name(name.data(), name.size());
  out->set_message(std::string(status.message()));
  out->set_status(EncodeStatus(status));
}

absl::Status FromWire(const v1::ErrorInfo& error) {
  absl::Status status = DecodeStatus(error.status());
  // If the encoded status is missing or decodes as OK, still report an error.
  return status.ok() ? MakeError(Reason::kCorruption, Outcome::kUnknown, error.message()) : status;
}

// Fails the whole request, but only for an extremely long name: more than four times limits::kTopicNameBytesMax. A
// later check enforces the exact limit, and fails only the item whose name is too long.
absl::Status CheckName(const std::string& name, absl::string_view what) {
  constexpr size_t kMax = limits::kTopicNameBytesMax * 4;
  if (name.size() <= kMax) return absl::OkStatus();
  return Invalid(
      absl::StrCat(what, " has ", name.size(), " bytes: at most ", limits::kTopicNameBytesMax, " are allowed"));
}

absl::Status CheckTopicCount(int count) {
  constexpr int kMax = static_cast<int>(limits::kRecordsPerOperationMax);
  if (count <= kMax) return absl::OkStatus();
  return Invalid(absl::StrCat("one request names at most ", kMax, " topics, not ", count));
}

}  // namespace quorate::requests
