// File: config/topic_settings.h
//
// A topic's effective configuration, as typed values. Each value comes from the first of these layers that sets it: the
// topic's own configuration, this broker's dynamic configuration, the dynamic defaults for all brokers, this node's
// properties file, a longer retention in another broker's file, and the defaults of the fields below.
//
//   const config::TopicSettings now = config::Resolve({&topic_values, &broker_values, &cluster_values, &file_values});
//   if (now.retention_ms >= 0 && age_ms > now.retention_ms) …
//
// Several broker keys may set the same topic key. For example, log.retention.ms, log.retention.minutes and
// log.retention.hours all set retention.ms. If a layer has more than one of these keys, the key with the smallest unit
// wins.
//
// The functions keep no state and the types only hold data, so any thread may use them.
#ifndef QUORATE_CONFIG_TOPIC_SETTINGS_H_
#define QUORATE_CONFIG_TOPIC_SETTINGS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "config/keys.h"

namespace quorate::config {

// The sources of values; each may be null. The pointers are used only during the call that receives them.
struct Layers {
  const Values* topic = nullptr;    // the topic's own values, under topic keys
  const Values* broker = nullptr;   // this broker's dynamic values, under broker keys
  const Values* cluster = nullptr;  // the dynamic defaults for all brokers, under broker keys
  const Values* file = nullptr;     // NodeOptions::properties, under broker keys
  const Values* peers = nullptr;    // from all brokers' files (cluster/requests/shared_retention.h), under broker keys
};

enum class CompressionType : int8_t {  // the numbers are the codec ids of Kafka's record batch format
  kProducer = -1,                      // keeps the producer's codec
  kUncompressed = 0,
  kGzip = 1,
  kSnappy = 2,
  kLz4 = 3,
  kZstd = 4,
};

struct TopicSettings {
  // These two flags come from cleanup.policy. If both are false, no record is ever deleted.
  bool cleanup_delete = true;
  bool cleanup_compact = false;
  CompressionType compression = CompressionType::kProducer;
  int32_t compression_gzip_level = -1;
  int32_t compression_lz4_level = 9;
  int32_t compression_zstd_level = 3;
  int64_t delete_retention_ms = 86'400'000;
  int64_t file_delete_delay_ms = 60'000;
  int64_t flush_messages = INT64_MAX;
  int64_t flush_ms = INT64_MAX;
  int32_t index_interval_bytes = 4096;
  int64_t max_compaction_lag_ms = INT64_MAX;
  int32_t max_decompressed_message_bytes = 2'147'483'639;
  int32_t max_message_bytes = 1'048'588;
  bool log_append_time = false;  // true if message.timestamp.type is LogAppendTime
  int64_t message_timestamp_after_max_ms = 3'600'000;
  int64_t message_timestamp_before_max_ms = INT64_MAX;
  double min_cleanable_dirty_ratio = 0.5;
  int64_t min_compaction_lag_ms = 0;
  int32_t min_insync_replicas = 1;
  bool preallocate = false;
  int64_t retention_bytes = -1;        // -1 means no limit
  int64_t retention_ms = 604'800'000;  // -1 means for ever
  int32_t segment_bytes = 1 << 30;
  int32_t segment_index_bytes = 10 << 20;
  int64_t segment_jitter_ms = 0;
  int64_t segment_ms = 604'800'000;
  // In both lists, the entry "0:1" means partition 0 on broker 1, and "*" means all replicas.
  std::vector<std::string> leader_throttled_replicas;
  std::vector<std::string> follower_throttled_replicas;
  std::string data_plane = "kafka";  // code reads it with KindIn (quorate/metadata.h)
  std::string raft_restore = {};
  int64_t lease_ms = 5000;

  friend bool operator==(const TopicSettings&, const TopicSettings&) = default;
};

// A module's own options start from these values, so that each default is written only once. The module needn't link
// quorate::config for that.
inline const TopicSettings& TopicDefaults() {
  static const TopicSettings* const defaults = new TopicSettings;
  return *defaults;
}

// Converts a setting in milliseconds. In Kafka, -1 and INT64_MAX both mean an infinite duration.
inline absl::Duration Millis(int64_t value) {
  return value < 0 || value == INT64_MAX ? absl::InfiniteDuration() : absl::Milliseconds(value);
}

// Computes the effective settings. An invalid value is treated as unset, so that it can't keep a broker from starting.
// An invalid value can get into the metadata through another quorate release that has different validation rules.
TopicSettings Resolve(const Layers& layers);

// The source of a value for a key. The numbers are those of ConfigSource in DescribeConfigs.
enum class Source : int8_t { kTopic = 1, kBroker = 2, kCluster = 3, kFile = 4, kDefault = 5, kGroup = 8 };
struct Setting {
  std::string name;  // the key's name in that source
  std::string value;
  Source source = Source::kDefault;
};
// Returns every value that is set for the key, highest precedence first and the default last. Units aren't converted.
std::vector<Setting> SettingsOf(absl::string_view topic_key, const Layers& layers);
// The effective value, in the unit of the topic's key.
std::string ValueOf(absl::string_view topic_key, const Layers& layers);

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_TOPIC_SETTINGS_H_
