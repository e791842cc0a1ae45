#include "node/record_settings.h"

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "broker/replicas/producer_budget.h"
#include "cluster/partition/producers.h"
#include "cluster/requests/shared_retention.h"
#include "config/option_fields.h"
#include "config/topic_settings.h"
#include "controller/configs.h"
#include "metadata/min_isr.h"
#include "metadata/version_gate.h"

namespace quorate::node {
namespace {

// Returns the dynamic value of a config that holds a duration. The value may be set for this broker or for all brokers.
// Returns nullopt if there is no dynamic value. The broker then uses the static value in ReplicasOptions.
std::optional<absl::Duration> DynamicDuration(absl::string_view key,
                                              std::initializer_list<const config::Values*> layers) {
  for (const config::Values* values : layers) {
    const auto set = values->find(key);
    if (set == values->end()) continue;
    const absl::StatusOr<int64_t> number =
        config::ParseNumber(*config::FindKey(config::Resource::kBroker, key), set->second);
    if (number.ok()) return absl::Milliseconds(*number);
  }
  return std::nullopt;
}

// Returns a broker config's value from the first of `layers` that sets it. Returns the default if none does.
int64_t BrokerNumber(absl::string_view name, std::initializer_list<const config::Values*> layers) {
  const config::Key& key = *config::FindKey(config::Resource::kBroker, name);
  for (const config::Values* values : layers) {
    const auto set = values->find(name);
    if (set == values->end()) continue;
    const absl::StatusOr<int64_t> number = config::ParseNumber(key, set->second);
    if (number.ok()) return *number;
  }
  return config::ParseNumber(key, key.value.value_or("")).value_or(0);
}

// `replicas` holds "*", or entries like "0:1" for partition 0 on broker 1.
partition::ThrottleSettings ThrottleOf(const std::vector<std::string>& replicas, NodeId broker, int64_t rate) {
  partition::ThrottleSettings throttle;
  if (replicas.empty()) return throttle;
  throttle.rate = std::max<int64_t>(rate, 1);
  for (const std::string& replica : replicas) {
    const std::pair<absl::string_view, absl::string_view> parts = absl::StrSplit(replica, ':');
    int32_t partition = 0;
    int32_t id = 0;
    if (absl::SimpleAtoi(parts.first, &partition) && absl::SimpleAtoi(parts.second, &id) && id == broker.value())
      throttle.partitions.push_back(partition);
    throttle.all_partitions = throttle.all_partitions || replica == "*";
  }
  std::sort(throttle.partitions.begin(), throttle.partitions.end());
  return throttle;
}

}  // namespace

groups::Options GroupOptionsOf(const BrokerOptions& broker, const config::Values& properties) {
  groups::Options options;
  options.initial_rebalance_delay = broker.group_initial_rebalance_delay;
  options.session_timeout_min = broker.group_session_timeout_min;
  options.session_timeout_max = broker.group_session_timeout_max;
  options.members_max = broker.group_size_max;
  options.metadata_bytes_max = broker.offset_metadata_bytes_max;
  options.offsets_retention = broker.offsets_retention;
  options.offsets_check_interval = broker.offsets_retention_check_interval;
  options.defaults = config::GroupDefaults(properties);
  options.share_members_max = static_cast<int32_t>(config::BrokerNumber(properties, "group.share.max.size"));
  options.consumer_members_max = static_cast<int32_t>(config::BrokerNumber(properties, "group.consumer.max.size"));
  const auto count = [&](absl::string_view name) {
    return static_cast<size_t>(config::BrokerNumber(properties, name));
  };
  options.total_groups_max = count("quorate.coordinator.groups.max");
  options.total_members_max = count("quorate.coordinator.members.max");
  options.total_offsets_max = count("quorate.coordinator.offsets.max");
  return options;
}

partition::Settings TopicSettingsOf(const MetadataImage& image, const TopicInfo& topic, NodeId broker,
                                    const config::Values& file) {
  const config::Values peers = requests::RetentionOfBrokers(image);
  const config::TopicSettings now = config::Resolve(
      {&image.TopicConfigs(topic.id), &image.BrokerConfigs(broker), &image.ClusterConfigs(), &file, &peers});
  partition::Settings settings;
  // Use at least the min ISR that the controller uses. With a lower value, the high watermark could advance past the
  // log end of an eligible leader replica (ELR). Electing that replica would then lose committed records.
  const int32_t shared = metadata::MinIsrOfLeader(image, topic.id, broker);
  settings.min_insync_replicas = now.min_insync_replicas > 1 ? std::max(now.min_insync_replicas, shared) : shared;
  settings.max_message_bytes = now.max_message_bytes;
  settings.max_decompressed_message_bytes = now.max_decompressed_message_bytes;
  if (now.compression != config::CompressionType::kProducer)
    settings.compression = static_cast<int8_t>(now.compression);
  settings.gzip_level = now.compression_gzip_level;
  settings.lz4_level = now.compression_lz4_level;
  settings.zstd_level = now.compression_zstd_level;
  settings.log_append_time = now.log_append_time;
  settings.timestamp_before_max = config::Millis(now.message_timestamp_before_max_ms);
  settings.timestamp_after_max = config::Millis(now.message_timestamp_after_max_ms);
  settings.delete_old = now.cleanup_delete;
  settings.compact = now.cleanup_compact;
  settings.retention = config::Millis(now.retention_ms);
  settings.retention_bytes = now.retention_bytes;
  settings.segment_bytes = now.segment_bytes;
  settings.segment_age = config::Millis(now.segment_ms);
  settings.segment_jitter = config::Millis(now.segment_jitter_ms);
  settings.index_interval_bytes = now.index_interval_bytes;
  settings.delete_retention = config::Millis(now.delete_retention_ms);
  settings.min_compaction_lag = config::Millis(now.min_compaction_lag_ms);
  settings.max_compaction_lag = config::Millis(now.max_compaction_lag_ms);
  settings.min_cleanable_dirty_ratio = now.min_cleanable_dirty_ratio;
  const auto dynamic_duration = [&](absl::string_view key) {
    return DynamicDuration(key, {&image.BrokerConfigs(broker), &image.ClusterConfigs()});
  };
  settings.producer_id_expiration = dynamic_duration("producer.id.expiration.ms");
  settings.compaction_interval = dynamic_duration("log.cleaner.backoff.ms");
  const auto broker_number = [&](absl::string_view key) {
    return BrokerNumber(key, {&image.BrokerConfigs(broker), &image.ClusterConfigs(), &file});
  };
  const auto broker_int = [&](absl::string_view key) { return static_cast<int32_t>(broker_number(key)); };
  settings.leader_throttle =
      ThrottleOf(now.leader_throttled_replicas, broker, broker_number("leader.replication.throttled.rate"));
  settings.follower_throttle =
      ThrottleOf(now.follower_throttled_replicas, broker, broker_number("follower.replication.throttled.rate"));
  settings.producers_max = broker_int("quorate.partition.producers.max");
  settings.decompression_ratio_max = broker_int("quorate.decompression.ratio.max");
  return settings;
}

bool MayChangeTopicSettings(const MetadataImage& image, const MetadataDelta& delta, NodeId broker) {
  if (delta.everything || delta.features_changed || !delta.topic_configs.empty() || !delta.broker_configs.empty())
    return true;
  if (delta.brokers.empty()) return false;
  // Registrations carry values of the brokers' files.
  const auto own_min_isr = [broker](const MetadataImage& in) {
    return metadata::MinIsrUnder(kUnsetMinIsr, in, broker);
  };
  return delta.base == nullptr || own_min_isr(*delta.base) != own_min_isr(image) ||
         requests::RetentionOfBrokers(*delta.base) != requests::RetentionOfBrokers(image);
}

journal::DirectoryPolicy DirectoryPolicyOf(const MetadataImage& image, NodeId broker,
                                           const config::Values& properties) {
  const config::Values& own = image.BrokerConfigs(broker);
  journal::DirectoryPolicy policy;
  policy.move_bytes_per_second = BrokerNumber(controller::kMoveRateKey, {&own, &image.ClusterConfigs(), &properties});
  if (const auto cordon = own.find(controller::kCordonKey); cordon != own.end())
    policy.cordoned = controller::SplitList(cordon->second);
  return policy;
}

}  // namespace quorate::node
