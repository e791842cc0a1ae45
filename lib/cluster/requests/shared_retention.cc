#include "cluster/requests/shared_retention.h"

#include <algorithm>
#include <cstdint>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "config/topic_settings.h"

namespace quorate::requests {
namespace {

constexpr absl::string_view kRetentionFeaturePrefix = "retention.ms:";
constexpr absl::string_view kNoDeletionFeature = "quorate.keeps.old.records";

int64_t LongerRetention(int64_t a_ms, int64_t b_ms) { return a_ms < 0 || b_ms < 0 ? -1 : std::max(a_ms, b_ms); }

}  // namespace

std::vector<FeatureRange> FeaturesOfRetention(const config::Values& file) {
  const config::TopicSettings own = config::Resolve({.file = &file});
  const int64_t default_ms = config::TopicDefaults().retention_ms;
  std::vector<FeatureRange> features;
  if (LongerRetention(own.retention_ms, default_ms) != default_ms)
    features.push_back({absl::StrCat(kRetentionFeaturePrefix, own.retention_ms), 0, 1});
  if (!own.cleanup_delete) features.push_back({std::string(kNoDeletionFeature), 0, 1});
  return features;
}

config::Values RetentionOfBrokers(const MetadataImage& image) {
  config::Values values;
  int64_t longest_ms = config::TopicDefaults().retention_ms;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    for (const FeatureRange& feature : broker.features) {
      // "compact" isn't passed on, because it too deletes records.
      if (feature.name == kNoDeletionFeature) values["log.cleanup.policy"] = "";
      absl::string_view name = feature.name;
      if (int64_t ms = 0; absl::ConsumePrefix(&name, kRetentionFeaturePrefix) && absl::SimpleAtoi(name, &ms))
        longest_ms = LongerRetention(longest_ms, ms);
    }
    return true;
  });
  if (longest_ms != config::TopicDefaults().retention_ms) values["log.retention.ms"] = absl::StrCat(longest_ms);
  return values;
}

}  // namespace quorate::requests
