#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/coordinator/group_coordinators.h"
#include "config/fields.h"
#include "kafka/handlers/find_coordinator.h"

namespace quorate::kafka {
namespace {

constexpr absl::string_view kReplicasKey = "offsets.topic.replication.factor";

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

}  // namespace quorate::kafka
