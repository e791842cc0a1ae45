// FindCoordinator: the broker that coordinates a group. The first request creates the offsets topic.
#include "wire/messages/find_coordinator.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/coordinator/group_coordinators.h"
#include "config/fields.h"
#include "kafka/handlers/backend.h"
#include "kafka/handlers/coordinator_key.h"
#include "kafka/handlers/find_coordinator.h"
#include "kafka/handlers/listener_view.h"
#include "wire/errors.h"

namespace quorate::kafka {
namespace {

constexpr absl::string_view kReplicasKey = "offsets.topic.replication.factor";

using wire::FindCoordinatorRequest;
using wire::FindCoordinatorResponse;
using Coordinator = FindCoordinatorResponse::Coordinator;

enum KeyType : int8_t { kGroup = 0, kTransaction = 1, kShare = 2 };

constexpr int16_t kVersionWithSeveralKeys = 4;
using broker::kGroupsTopic;

Coordinator Refuse(const std::string& key, wire::ErrorCode error, absl::string_view message) {
  return {key, -1, "", -1, error, std::string(message)};
}

Coordinator Find(const MetadataImage& image, const ListenerView& view, const std::string& key, int8_t type) {
  if (type != kGroup && type != kTransaction && type != kShare) {
    return Refuse(key, wire::kInvalidRequest, absl::StrCat("There is no coordinator of type ", type, "."));
  }
  // Transactions and share groups have no topic yet, and so no coordinator.
  const std::optional<TopicInfo> topic = type == kGroup ? image.FindTopic(kGroupsTopic) : std::nullopt;
  if (topic.has_value()) {
    const int32_t index = CoordinatorPartition(key, topic->partition_count);
    const std::optional<PartitionInfo> partition = image.FindPartition(topic->id, index);
    const ListenerView::Broker* const leader = partition.has_value() ? view.Find(partition->leader) : nullptr;
    if (leader != nullptr) {
      return {key, leader->info->id.value(), leader->address->host, leader->address->port, wire::kNone, ""};
    }
  }
  return Refuse(key, wire::kCoordinatorNotAvailable, "The coordinator is not available.");
}

FindCoordinatorResponse MakeResponse(const MetadataImage& image, const Call& call,
                                     const FindCoordinatorRequest& request) {
  const ListenerView view(image, call.context.listener);
  FindCoordinatorResponse response;
  if (call.version() >= kVersionWithSeveralKeys) {
    for (const std::string& key : request.coordinator_keys) {
      response.coordinators.push_back(Find(image, view, key, request.key_type));
    }
    return response;
  }
  Coordinator found = Find(image, view, request.key, request.key_type);
  response.error_code = found.error_code;
  response.error_message = found.error_code == wire::kNone ? "NONE" : found.error_message;  // as in Kafka
  response.node_id = found.node_id;
  response.host = std::move(found.host);
  response.port = found.port;
  return response;
}

controller::CreateTopicsRequest GroupsTopicOf(const Backend& backend) {
  static const auto* const kNothingSet = new config::Values;
  const config::Values& properties = backend.properties != nullptr ? *backend.properties : *kNothingSet;
  return GroupsTopic(properties, *backend.requests->Image());
}

}  // namespace

controller::CreateTopicsRequest GroupsTopic(const config::Values& properties, const MetadataImage& image) {
  const auto number = [&](absl::string_view key) { return config::BrokerNumber(properties, key); };
  controller::CreateTopicsRequest::Topic topic;
  topic.name = std::string(broker::kGroupsTopic);
  topic.partitions = static_cast<int32_t>(number("offsets.topic.num.partitions"));
  topic.replication_factor = static_cast<int32_t>(number(kReplicasKey));
  // Kafka's default is three, and with fewer brokers no group would ever work. An explicit value is kept.
  if (!properties.contains(kReplicasKey)) {
    topic.replication_factor = std::min(topic.replication_factor, static_cast<int32_t>(image.broker_count()));
  }
  // The broker's key allows sizes that the topic's key refuses, and the topic could then never be created.
  const int64_t segment_bytes =
      std::max(number("offsets.topic.segment.bytes"), config::FindKey(config::Resource::kTopic, "segment.bytes")->min);
  topic.configs = {
      {"cleanup.policy", "compact"}, {"compression.type", "producer"}, {"segment.bytes", absl::StrCat(segment_bytes)}};
  controller::CreateTopicsRequest request;
  request.topics.push_back(std::move(topic));
  return request;
}

void ServeFindCoordinator(const Backend& backend, ApiTable* table) {
  table->Serve<FindCoordinatorRequest, FindCoordinatorResponse>(
      {}, [backend](const Call& call, FindCoordinatorRequest request, Reply<FindCoordinatorResponse> reply) {
        const MetadataImagePtr image = backend.requests->Image();
        const bool asks = call.version() < kVersionWithSeveralKeys || !request.coordinator_keys.empty();
        if (request.key_type != kGroup || !asks || image->FindTopic(kGroupsTopic).has_value()) {
          return std::move(reply)(MakeResponse(*image, call, request));
        }
        CreateTopicsAndThen(
            backend, call, GroupsTopicOf(backend),
            [&call, request = std::move(request), reply = std::move(reply)](const MetadataImage& now) mutable {
              std::move(reply)(MakeResponse(now, call, request));
            });
      });
}

}  // namespace quorate::kafka
