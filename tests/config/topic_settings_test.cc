// Tests how a topic's settings are resolved from their sources: the topic itself, dynamic broker settings, the
// properties file, and the defaults.
#include "config/topic_settings.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "support/catch.h"

namespace quorate::config {
namespace {

std::string Shown(const std::vector<Setting>& settings) {
  return absl::StrJoin(settings, " ", [](std::string* out, const Setting& setting) {
    absl::StrAppend(out, setting.name, "=", setting.value, "/", static_cast<int>(setting.source));
  });
}

TEST_CASE("If no source sets a value, each topic setting has its default from the table of keys") {
  CHECK(Resolve({}) == TopicSettings{});
  for (const Key& key : Keys(Resource::kTopic)) CHECK(ValueOf(key.name, {}) == *key.value);
}

TEST_CASE("Topic settings take precedence in this order: topic, broker, cluster default, file") {
  const Values topic = {{"retention.ms", "1"}};
  const Values broker = {{"log.retention.ms", "2"}};
  const Values cluster = {{"log.retention.ms", "3"}};
  const Values file = {{"log.retention.ms", "4"}, {"log.retention.hours", "5"}};
  CHECK(Resolve({&topic, &broker, &cluster, &file}).retention_ms == 1);
  CHECK(Resolve({nullptr, &broker, &cluster, &file}).retention_ms == 2);
  CHECK(Resolve({nullptr, nullptr, &cluster, &file}).retention_ms == 3);
  CHECK(Resolve({nullptr, nullptr, nullptr, &file}).retention_ms == 4);
  CHECK(Shown(SettingsOf("retention.ms", {&topic, &broker, &cluster, &file})) ==
        "retention.ms=1/1 log.retention.ms=2/2 log.retention.ms=3/3 log.retention.ms=4/4 log.retention.hours=5/4");
}

TEST_CASE("Larger time units in the file are converted to milliseconds, and a negative time means no limit") {
  const Values hours = {{"log.retention.hours", "2"}, {"log.roll.hours", "1"}, {"log.roll.jitter.hours", "3"}};
  CHECK(Resolve({.file = &hours}).retention_ms == 7'200'000);
  CHECK(Resolve({.file = &hours}).segment_ms == 3'600'000);
  CHECK(Resolve({.file = &hours}).segment_jitter_ms == 10'800'000);
  const Values minutes = {{"log.retention.hours", "2"}, {"log.retention.minutes", "-1"}};
  CHECK(Resolve({.file = &minutes}).retention_ms == -1);
}

TEST_CASE("Each type of value is parsed into its field of TopicSettings") {
  const Values topic = {{"cleanup.policy", "compact, delete"},
                        {"compression.type", " zstd"},
                        {"message.timestamp.type", "LogAppendTime"},
                        {"min.cleanable.dirty.ratio", "0.25"},
                        {"min.insync.replicas", "2"},
                        {"preallocate", "TRUE"},
                        {"leader.replication.throttled.replicas", "0:1,1:2"}};
  const TopicSettings now = Resolve({.topic = &topic});
  CHECK(now.cleanup_delete);
  CHECK(now.cleanup_compact);
  CHECK(now.compression == CompressionType::kZstd);
  CHECK(now.log_append_time);
  CHECK(now.min_cleanable_dirty_ratio == 0.25);
  CHECK(now.min_insync_replicas == 2);
  CHECK(now.preallocate);
  CHECK(now.leader_throttled_replicas == std::vector<std::string>{"0:1", "1:2"});
  CHECK(ValueOf("cleanup.policy", {.topic = &topic}) == "compact,delete");
  const Values neither = {{"cleanup.policy", ""}};
  CHECK_FALSE(Resolve({.topic = &neither}).cleanup_delete);
}

TEST_CASE("Each value of compression.type selects its codec") {
  const std::pair<const char*, int> codecs[] = {{"producer", -1}, {"uncompressed", 0}, {"gzip", 1},
                                                {"snappy", 2},    {"lz4", 3},          {"zstd", 4}};
  for (const auto& [name, id] : codecs) {
    const Values topic = {{"compression.type", name}};
    CHECK(static_cast<int>(Resolve({.topic = &topic}).compression) == id);
  }
}

TEST_CASE("A value that can't be read counts as not set") {
  const Values topic = {{"retention.ms", "soon"}};
  const Values cluster = {{"log.retention.ms", "3"}};
  CHECK(Resolve({.topic = &topic, .cluster = &cluster}).retention_ms == 3);
}

// The expected values were recorded from Kafka 4.4.
TEST_CASE("Synonyms are reported as in Kafka") {
  const Values topic = {{"cleanup.policy", ""}, {"flush.ms", "55"}};
  const Values cluster = {{"log.cleanup.policy", "compact"}};
  CHECK(Shown(SettingsOf("cleanup.policy", {.topic = &topic, .cluster = &cluster})) ==
        "cleanup.policy=/1 log.cleanup.policy=compact/3 log.cleanup.policy=delete/5");
  CHECK(Shown(SettingsOf("flush.ms", {.topic = &topic})) == "flush.ms=55/1");
  CHECK(Shown(SettingsOf("retention.ms", {})).empty());
  CHECK(Shown(SettingsOf("max.message.bytes", {})) == "message.max.bytes=1048588/5");
}

}  // namespace
}  // namespace quorate::config
