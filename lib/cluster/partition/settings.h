// File: cluster/partition/settings.h
//
// A topic's settings for its partitions, as typed values. TopicSettingsOf (node/kafka_plane.cc) builds one Settings
// for each topic from its Kafka configs, such as retention.ms. The defaults are those of the keys.
// These types only hold data, and do no locking.
#ifndef QUORATE_CLUSTER_PARTITION_SETTINGS_H_
#define QUORATE_CLUSTER_PARTITION_SETTINGS_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/time/time.h"
#include "config/property_defaults.h"
#include "config/topic_settings.h"

namespace quorate::partition {

inline constexpr int64_t kUnthrottled = INT64_MAX;

// The replication throttle of one topic on one broker, either as a leader or as a follower.
struct ThrottleSettings {
  int64_t rate = kUnthrottled;  // bytes per second, for all throttled partitions of the broker together
  bool all_partitions = false;
  std::vector<int32_t> partitions = {};  // sorted

  [[nodiscard]] int64_t RateOf(int32_t partition) const {
    return all_partitions || std::binary_search(partitions.begin(), partitions.end(), partition) ? rate : kUnthrottled;
  }
  friend bool operator==(const ThrottleSettings&, const ThrottleSettings&) = default;
};

struct Settings {
  // min.insync.replicas; capped at the number of replicas
  int32_t min_insync_replicas = config::TopicDefaults().min_insync_replicas;

  // max.message.bytes; limits a whole batch as sent
  int32_t max_message_bytes = config::TopicDefaults().max_message_bytes;
  int64_t max_decompressed_message_bytes = config::TopicDefaults().max_decompressed_message_bytes;
  std::optional<int8_t> compression;  // compression.type as a codec number; nullopt means "producer"
  int32_t gzip_level = config::TopicDefaults().compression_gzip_level;
  int32_t lz4_level = config::TopicDefaults().compression_lz4_level;
  int32_t zstd_level = config::TopicDefaults().compression_zstd_level;
  bool log_append_time = config::TopicDefaults().log_append_time;
  absl::Duration timestamp_before_max = config::Millis(config::TopicDefaults().message_timestamp_before_max_ms);
  absl::Duration timestamp_after_max = config::Millis(config::TopicDefaults().message_timestamp_after_max_ms);

  bool delete_old = config::TopicDefaults().cleanup_delete;  // cleanup.policy has "delete"
  bool compact = config::TopicDefaults().cleanup_compact;    // cleanup.policy has "compact"
  absl::Duration retention = config::Millis(config::TopicDefaults().retention_ms);
  int64_t retention_bytes = config::TopicDefaults().retention_bytes;  // retention.bytes; -1 means any size
  int64_t segment_bytes = config::TopicDefaults().segment_bytes;
  absl::Duration segment_age = config::Millis(config::TopicDefaults().segment_ms);
  absl::Duration segment_jitter = config::Millis(config::TopicDefaults().segment_jitter_ms);
  int32_t index_interval_bytes = config::TopicDefaults().index_interval_bytes;
  absl::Duration delete_retention = config::Millis(config::TopicDefaults().delete_retention_ms);
  absl::Duration min_compaction_lag = config::Millis(config::TopicDefaults().min_compaction_lag_ms);
  absl::Duration max_compaction_lag = config::Millis(config::TopicDefaults().max_compaction_lag_ms);
  double min_cleanable_dirty_ratio = config::TopicDefaults().min_cleanable_dirty_ratio;

  int32_t producers_max = config::defaults::kPartitionProducersMax;
  int32_t decompression_ratio_max = config::defaults::kDecompressionRatioMax;

  ThrottleSettings leader_throttle;    // leader.replication.throttled.rate and .replicas
  ThrottleSettings follower_throttle;  // follower.replication.throttled.rate and .replicas

  // The next two settings are the same for all topics of a broker. If a setting is nullopt, the broker uses the value
  // from its startup configuration.
  std::optional<absl::Duration> producer_id_expiration;  // producer.id.expiration.ms
  std::optional<absl::Duration> compaction_interval;     // log.cleaner.backoff.ms

  friend bool operator==(const Settings&, const Settings&) = default;
};

}  // namespace quorate::partition

#endif  // QUORATE_CLUSTER_PARTITION_SETTINGS_H_
