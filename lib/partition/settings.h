// File: partition/settings.h
//
// A topic's settings for its partitions, as typed values. TopicSettingsOf (node/data_plane.cc) builds one Settings
// for each topic from its Kafka configs, such as retention.ms. The defaults are Kafka's.
// These types only hold data, and do no locking.
#ifndef QUORATE_PARTITION_SETTINGS_H_
#define QUORATE_PARTITION_SETTINGS_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/time/time.h"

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
  int32_t min_insync_replicas = 1;  // min.insync.replicas; capped at the number of replicas

  int32_t max_message_bytes = 1'048'588;                // max.message.bytes; limits a whole batch as sent
  int64_t max_decompressed_message_bytes = 2147483639;  // max.decompressed.message.bytes
  std::optional<int8_t> compression;                    // compression.type as a codec number; nullopt means "producer"
  int32_t gzip_level = -1;                              // compression.gzip.level
  int32_t lz4_level = 9;                                // compression.lz4.level
  int32_t zstd_level = 3;                               // compression.zstd.level
  bool log_append_time = false;                         // message.timestamp.type
  absl::Duration timestamp_before_max = absl::InfiniteDuration();  // message.timestamp.before.max.ms
  absl::Duration timestamp_after_max = absl::Hours(1);             // message.timestamp.after.max.ms

  bool delete_old = true;                                        // cleanup.policy has "delete"
  bool compact = false;                                          // cleanup.policy has "compact"
  absl::Duration retention = absl::Hours(24 * 7);                // retention.ms
  int64_t retention_bytes = -1;                                  // retention.bytes; -1 means any size
  int64_t segment_bytes = int64_t{1} << 30;                      // segment.bytes
  absl::Duration segment_age = absl::Hours(24 * 7);              // segment.ms
  absl::Duration segment_jitter;                                 // segment.jitter.ms
  int32_t index_interval_bytes = 4096;                           // index.interval.bytes
  absl::Duration delete_retention = absl::Hours(24);             // delete.retention.ms
  absl::Duration min_compaction_lag;                             // min.compaction.lag.ms
  absl::Duration max_compaction_lag = absl::InfiniteDuration();  // max.compaction.lag.ms
  double min_cleanable_dirty_ratio = 0.5;                        // min.cleanable.dirty.ratio

  int32_t producers_max = INT32_MAX;      // quorate.partition.producers.max
  int32_t decompression_ratio_max = 200;  // quorate.decompression.ratio.max

  ThrottleSettings leader_throttle;    // leader.replication.throttled.rate and .replicas
  ThrottleSettings follower_throttle;  // follower.replication.throttled.rate and .replicas

  // The next two settings are the same for all topics of a broker. If a setting is nullopt, the broker uses the value
  // from its startup configuration.
  std::optional<absl::Duration> producer_id_expiration;  // producer.id.expiration.ms
  std::optional<absl::Duration> compaction_interval;     // log.cleaner.backoff.ms

  friend bool operator==(const Settings&, const Settings&) = default;
};

}  // namespace quorate::partition

#endif  // QUORATE_PARTITION_SETTINGS_H_
