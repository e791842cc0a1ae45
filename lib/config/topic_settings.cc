#include "config/topic_settings.h"

#include <algorithm>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace quorate::config {
namespace {

constexpr std::pair<absl::string_view, CompressionType> kCompressionTypes[] = {
    {"uncompressed", CompressionType::kUncompressed},
    {"gzip", CompressionType::kGzip},
    {"snappy", CompressionType::kSnappy},
    {"lz4", CompressionType::kLz4},
    {"zstd", CompressionType::kZstd},
};

// Returns the value of the key `name` in `values`, or null if the key is unset or its value is invalid.
const std::string* ValueIn(const Values* values, Resource resource, absl::string_view name) {
  if (values == nullptr) return nullptr;
  const auto found = values->find(name);
  if (found == values->end()) return nullptr;
  const Key* key = FindKey(resource, name);
  return key != nullptr && CheckValue(*key, found->second).ok() ? &found->second : nullptr;
}

// Calls `visit` for each value that is set for the key, highest precedence first. Stops when `visit` returns true.
void ForEachSetting(absl::string_view topic_key, const Layers& layers,
                    absl::FunctionRef<bool(const BrokerKey& key, const std::string& value, Source source)> visit) {
  if (const std::string* value = ValueIn(layers.topic, Resource::kTopic, topic_key)) {
    if (visit({topic_key, 1}, *value, Source::kTopic)) return;
  }
  const std::pair<const Values*, Source> places[] = {
      {layers.broker, Source::kBroker}, {layers.cluster, Source::kCluster}, {layers.file, Source::kFile}};
  for (const auto& [values, source] : places) {
    for (const BrokerKey& key : BrokerKeysOf(topic_key)) {
      const std::string* value = ValueIn(values, Resource::kBroker, key.name);
      if (value != nullptr && visit(key, *value, source)) return;
    }
  }
}

// Formats a value as DescribeConfigs does. Integers are multiplied by `unit`, for example to convert hours to ms.
std::string Written(const Key& key, const std::string& value, int64_t unit) {
  switch (key.type) {
    case KeyType::kBoolean:
      return ParseNumber(key, value).value_or(0) != 0 ? "true" : "false";
    case KeyType::kInt:
    case KeyType::kShort:
    case KeyType::kLong: {
      // The bounds of `key` aren't checked here, because `value` may come from a broker key with a different unit.
      const int64_t number = ParseNumber(Key{.type = KeyType::kLong}, value).value_or(0);
      return absl::StrCat(unit == 1 ? number : std::max<int64_t>(number * unit, -1));
    }
    case KeyType::kList:
      return absl::StrJoin(ParseList(key, value).value_or(std::vector<std::string>()), ",");
    default:
      return std::string(absl::StripAsciiWhitespace(value));
  }
}

class Reader {
 public:
  explicit Reader(const Layers& layers) : layers_(layers) {}

  std::string Text(absl::string_view key) const { return ValueOf(key, layers_); }
  int64_t Number(absl::string_view key) const {
    return ParseNumber(*FindKey(Resource::kTopic, key), Text(key)).value_or(0);
  }
  int32_t Int(absl::string_view key) const { return static_cast<int32_t>(Number(key)); }
  bool Boolean(absl::string_view key) const { return Number(key) != 0; }
  double Double(absl::string_view key) const {
    return ParseDouble(*FindKey(Resource::kTopic, key), Text(key)).value_or(0);
  }
  std::vector<std::string> List(absl::string_view key) const {
    return ParseList(*FindKey(Resource::kTopic, key), Text(key)).value_or(std::vector<std::string>());
  }

 private:
  const Layers& layers_;
};

CompressionType CompressionOf(absl::string_view name) {
  for (const auto& [known, type] : kCompressionTypes) {
    if (known == name) return type;
  }
  return CompressionType::kProducer;
}

}  // namespace

std::vector<Setting> SettingsOf(absl::string_view topic_key, const Layers& layers) {
  std::vector<Setting> settings;
  ForEachSetting(topic_key, layers, [&](const BrokerKey& key, const std::string& value, Source source) {
    settings.push_back({std::string(key.name), value, source});
    return false;
  });
  const absl::Span<const BrokerKey> broker_keys = BrokerKeysOf(topic_key);
  if (broker_keys.empty()) return settings;
  const Key* key = FindKey(Resource::kBroker, broker_keys.front().name);
  if (key != nullptr && key->value.has_value()) {
    settings.push_back({std::string(key->name), std::string(*key->value), Source::kDefault});
  }
  return settings;
}

std::string ValueOf(absl::string_view topic_key, const Layers& layers) {
  const Key* key = FindKey(Resource::kTopic, topic_key);
  if (key == nullptr) return {};
  std::string written(key->value.value_or(""));
  ForEachSetting(topic_key, layers, [&](const BrokerKey& from, const std::string& value, Source) {
    written = Written(*key, value, from.unit);
    return true;
  });
  return written;
}

TopicSettings Resolve(const Layers& layers) {
  const Reader read(layers);
  TopicSettings now;
  const std::vector<std::string> policies = read.List("cleanup.policy");
  now.cleanup_delete = std::count(policies.begin(), policies.end(), "delete") > 0;
  now.cleanup_compact = std::count(policies.begin(), policies.end(), "compact") > 0;
  now.compression = CompressionOf(read.Text("compression.type"));
  now.compression_gzip_level = read.Int("compression.gzip.level");
  now.compression_lz4_level = read.Int("compression.lz4.level");
  now.compression_zstd_level = read.Int("compression.zstd.level");
  now.delete_retention_ms = read.Number("delete.retention.ms");
  now.file_delete_delay_ms = read.Number("file.delete.delay.ms");
  now.flush_messages = read.Number("flush.messages");
  now.flush_ms = read.Number("flush.ms");
  now.index_interval_bytes = read.Int("index.interval.bytes");
  now.max_compaction_lag_ms = read.Number("max.compaction.lag.ms");
  now.max_decompressed_message_bytes = read.Int("max.decompressed.message.bytes");
  now.max_message_bytes = read.Int("max.message.bytes");
  now.log_append_time = read.Text("message.timestamp.type") == "LogAppendTime";
  now.message_timestamp_after_max_ms = read.Number("message.timestamp.after.max.ms");
  now.message_timestamp_before_max_ms = read.Number("message.timestamp.before.max.ms");
  now.min_cleanable_dirty_ratio = read.Double("min.cleanable.dirty.ratio");
  now.min_compaction_lag_ms = read.Number("min.compaction.lag.ms");
  now.min_insync_replicas = read.Int("min.insync.replicas");
  now.preallocate = read.Boolean("preallocate");
  now.retention_bytes = read.Number("retention.bytes");
  now.retention_ms = read.Number("retention.ms");
  now.segment_bytes = read.Int("segment.bytes");
  now.segment_index_bytes = read.Int("segment.index.bytes");
  now.segment_jitter_ms = read.Number("segment.jitter.ms");
  now.segment_ms = read.Number("segment.ms");
  now.unclean_leader_election = read.Boolean("unclean.leader.election.enable");
  now.leader_throttled_replicas = read.List("leader.replication.throttled.replicas");
  now.follower_throttled_replicas = read.List("follower.replication.throttled.replicas");
  return now;
}

}  // namespace quorate::config
