#include "simulator/cluster/settings.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <string>

#include "absl/strings/str_cat.h"
#include "config/option_fields.h"
#include "simulator/cluster/plan.h"

namespace quorate::cluster_simulator {

namespace {

// A healthy cluster makes progress if the value of `key` lies between `min` and `max`.
struct LiveRange {
  const char* key;
  int64_t min = INT64_MIN;
  int64_t max = INT64_MAX;
};

constexpr LiveRange kBrokerRanges[] = {
    {"broker.heartbeat.interval.ms", 200, 1400},
    {"broker.session.timeout.ms", 4500, 18'000},
    {"controller.quorum.election.backoff.max.ms", 300, 300},
    {"controller.quorum.election.timeout.ms", 300, 300},
    {"controller.quorum.fetch.timeout.ms", 600, 600},
    {"controller.quorum.request.timeout.ms", 600, 600},
    {"controller.quorum.retry.backoff.ms", 20, 20},
    {"fetch.max.bytes"},
    {"group.initial.rebalance.delay.ms", 0, 500},
    {"initial.broker.registration.timeout.ms", 60'000},
    {"leader.imbalance.check.interval.seconds"},
    {"log.cleaner.backoff.ms", 200},
    {"log.retention.check.interval.ms", 200},
    {"max.incremental.fetch.session.cache.slots"},
    {"metadata.log.max.snapshot.interval.ms", 2000},
    {"metadata.max.idle.interval.ms", 250},
    {"offsets.commit.timeout.ms", 500},
    {"offsets.topic.segment.bytes"},
    {"quorate.broker.silence.max.ms", 2000, 5000},
    {"quorate.broker.silence.min.ms", 400, 1500},
    {"quorate.data.journal.bytes"},
    {"quorate.data.journal.retention.ms"},
    {"quorate.data.reserve.bytes", 0, int64_t{1} << 36},
    {"quorate.data.scrub.bytes.per.second"},
    {"quorate.data.tail.bytes"},
    {"quorate.queued.max.response.bytes"},
    {"quorate.quorum.disk.stall.ms", 600, 600},
    {"quorate.snapshot.send.bytes.per.second", 1 << 20},
    {"quorate.stray.delete.delay.ms"},
    {"replica.fetch.backoff.ms", 50, 2000},
    {"replica.fetch.max.bytes"},
    {"replica.fetch.min.bytes", 0, 1},
    {"replica.fetch.response.max.bytes"},
    {"replica.fetch.wait.max.ms", 150, 1000},
    {"replica.lag.time.max.ms", 2000, 40'000},
};

constexpr const char* kTopicKeys[] = {"delete.retention.ms",   "file.delete.delay.ms", "index.interval.bytes",
                                      "max.compaction.lag.ms", "segment.bytes",        "segment.index.bytes",
                                      "segment.jitter.ms"};

std::string DrawValue(Random& random, config::Resource resource, const LiveRange& range) {
  const config::Key& key = *config::FindKey(resource, range.key);
  const int64_t type_max = key.type == config::KeyType::kInt ? INT32_MAX : INT64_MAX;
  return absl::StrCat(DrawNumber(random, std::max(key.min, range.min), std::min({key.max, range.max, type_max})));
}

}  // namespace

int64_t DrawNumber(Random& random, int64_t min, int64_t max) {
  if (random.Below(4) == 0) return Pick(random, {min, min, max});
  const uint64_t span = static_cast<uint64_t>(max) - static_cast<uint64_t>(min);
  // Prefer small values, because only small sizes and times take effect within one run.
  const auto width = static_cast<uint64_t>(std::bit_width(span));
  const uint64_t bits = random.Below(1 + (random.Below(4) == 0 ? width : std::min<uint64_t>(width, 16)));
  const uint64_t distance = bits == 0 ? 0 : random.Next() >> (64 - bits);
  return static_cast<int64_t>(static_cast<uint64_t>(min) + std::min(distance, span));
}

config::Values DrawBrokerSettings(Random& random) {
  config::Values settings;
  for (const LiveRange& range : kBrokerRanges) {
    const int64_t standard = config::BrokerNumber({}, range.key);
    if (standard >= range.min && standard <= range.max && random.Below(2) == 0) continue;
    settings[range.key] = DrawValue(random, config::Resource::kBroker, range);
  }
  if (random.Below(3) == 0) settings["quorate.data.flush"] = "none";
  return settings;
}

config::Values DrawExtremeSettings(Random& random) {
  config::Values settings;
  for (uint64_t left = 1 + random.Below(3); left > 0; --left) {
    const char* key = kBrokerRanges[random.Below(std::size(kBrokerRanges))].key;
    settings[key] = DrawValue(random, config::Resource::kBroker, {key});
  }
  return settings;
}

config::Values DrawTopicSettings(Random& random) {
  config::Values settings;
  for (const char* key : kTopicKeys) {
    if (random.Below(2) == 0) settings[key] = DrawValue(random, config::Resource::kTopic, {key});
  }
  // Retention and compaction work only on closed segments, so give most topics a short segment.ms.
  const std::string any_age = DrawValue(random, config::Resource::kTopic, {"segment.ms"});
  settings["segment.ms"] = Pick<std::string>(random, {"300", "2000", any_age});
  settings["min.cleanable.dirty.ratio"] = Pick(random, {"0", "0", "0.01", "0.5", "1"});
  return settings;
}

void ApplySettings(const config::Values& settings, NodeOptions* options) {
  for (const auto& [key, value] : settings) options->properties[key] = value;
  for (const config::Field& field : config::FieldsOf(*options)) {
    const auto found = settings.find(field.key);
    if (found != settings.end()) config::SetField(field, found->second).IgnoreError();
  }
}

}  // namespace quorate::cluster_simulator
