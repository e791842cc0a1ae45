// File: metadata/hosting.h
//
// Which kinds of topics a broker can host. The controller places replicas only on such brokers.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_METADATA_HOSTING_H_
#define QUORATE_METADATA_HOSTING_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

// Registrations carry the numbers.
enum class Hosting : uint8_t { kRecords = 0, kBoth = 1, kApplication = 2 };

// A supported feature that is never finalized, for the reason that log_doubt.h gives. Without it, kRecords applies.
inline constexpr absl::string_view kHostingFeature = "quorate.hosting";

inline FeatureRange FeatureOf(Hosting hosting) {
  return {std::string(kHostingFeature), 0, static_cast<int16_t>(hosting)};
}

inline Hosting HostingIn(const std::vector<FeatureRange>& features) {
  for (const FeatureRange& feature : features) {
    if (feature.name == kHostingFeature) return static_cast<Hosting>(feature.max);
  }
  return Hosting::kRecords;
}

inline bool CanHost(Hosting hosting, TopicKind kind) {
  return hosting != (kind == TopicKind::kRecords ? Hosting::kApplication : Hosting::kRecords);
}
inline bool CanHost(const BrokerInfo& broker, TopicKind kind) { return CanHost(HostingIn(broker.features), kind); }

// Counts fenced brokers too.
inline size_t CountHosts(const MetadataImage& image, TopicKind kind) {
  size_t count = 0;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    if (CanHost(broker, kind)) ++count;
    return true;
  });
  return count;
}

// Completes "the broker ..." for one that can't host `kind`.
inline absl::string_view WhyNotHosted(TopicKind kind) {
  return kind == TopicKind::kRecords ? "stores no Kafka records" : "has no application's data plane";
}

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_HOSTING_H_
