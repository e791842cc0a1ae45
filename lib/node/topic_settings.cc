#include "node/topic_settings.h"

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <optional>

#include "config/topic_settings.h"
#include "controller/configs.h"

namespace quorate::node {
namespace {

// Kafka's -1 and largest number stand for "for ever".
absl::Duration Millis(int64_t value) {
  return value < 0 || value == INT64_MAX ? absl::InfiniteDuration() : absl::Milliseconds(value);
}

// The dynamic value for this broker or for all brokers. The replicas have had the file's value since their start.
std::optional<absl::Duration> TimeSetSince(absl::string_view key, std::initializer_list<const config::Values*> layers) {
  for (const config::Values* values : layers) {
    const auto set = values->find(key);
    if (set == values->end()) continue;
    const absl::StatusOr<int64_t> number =
        config::ParseNumber(*config::FindKey(config::Resource::kBroker, key), set->second);
    if (number.ok()) return absl::Milliseconds(*number);
  }
  return std::nullopt;
}

// A broker's key that has a default, from the first layer that sets it.
int32_t BrokerInt(absl::string_view name, std::initializer_list<const config::Values*> layers) {
  const config::Key& key = *config::FindKey(config::Resource::kBroker, name);
  for (const config::Values* values : layers) {
    const auto set = values->find(name);
    if (set == values->end()) continue;
    const absl::StatusOr<int64_t> number = config::ParseNumber(key, set->second);
    if (number.ok()) return static_cast<int32_t>(*number);
  }
  return static_cast<int32_t>(config::ParseNumber(key, key.value.value_or("")).value_or(0));
}

}  // namespace

partition::Settings TopicSettingsOf(const MetadataImage& image, const TopicInfo& topic, NodeId broker,
                                    const config::Values& file) {
  const config::TopicSettings now =
      config::Resolve({&image.TopicConfigs(topic.id), &image.BrokerConfigs(broker), &image.ClusterConfigs(), &file});
  partition::Settings settings;
  settings.min_insync_replicas = now.min_insync_replicas;
  if (image.quorate_version() >= kQuorateVersionElr) {
    // A lower broker-level value would let the high watermark pass replicas that the controller considers eligible.
    settings.min_insync_replicas =
        std::max(now.min_insync_replicas, static_cast<int32_t>(controller::MinIsrOf(image, topic.id)));
  }
  settings.max_message_bytes = now.max_message_bytes;
  settings.max_decompressed_message_bytes = now.max_decompressed_message_bytes;
  if (now.compression != config::CompressionType::kProducer)
    settings.compression = static_cast<int8_t>(now.compression);
  settings.gzip_level = now.compression_gzip_level;
  settings.lz4_level = now.compression_lz4_level;
  settings.zstd_level = now.compression_zstd_level;
  settings.log_append_time = now.log_append_time;
  settings.timestamp_before_max = Millis(now.message_timestamp_before_max_ms);
  settings.timestamp_after_max = Millis(now.message_timestamp_after_max_ms);
  settings.delete_old = now.cleanup_delete;
  settings.compact = now.cleanup_compact;
  settings.retention = Millis(now.retention_ms);
  settings.retention_bytes = now.retention_bytes;
  settings.segment_bytes = now.segment_bytes;
  settings.segment_age = Millis(now.segment_ms);
  settings.segment_jitter = Millis(now.segment_jitter_ms);
  settings.index_interval_bytes = now.index_interval_bytes;
  settings.delete_retention = Millis(now.delete_retention_ms);
  settings.min_compaction_lag = Millis(now.min_compaction_lag_ms);
  settings.max_compaction_lag = Millis(now.max_compaction_lag_ms);
  settings.min_cleanable_dirty_ratio = now.min_cleanable_dirty_ratio;
  const auto time_set_since = [&](absl::string_view key) {
    return TimeSetSince(key, {&image.BrokerConfigs(broker), &image.ClusterConfigs()});
  };
  settings.producer_id_expiration = time_set_since("producer.id.expiration.ms");
  settings.compaction_interval = time_set_since("log.cleaner.backoff.ms");
  const auto broker_int = [&](absl::string_view key) {
    return BrokerInt(key, {&image.BrokerConfigs(broker), &image.ClusterConfigs(), &file});
  };
  settings.producers_max = broker_int("quorate.partition.producers.max");
  settings.decompression_ratio_max = broker_int("quorate.decompression.ratio.max");
  return settings;
}

}  // namespace quorate::node
