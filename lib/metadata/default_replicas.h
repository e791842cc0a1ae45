// File: metadata/default_replicas.h
//
// What the brokers' own configurations say about the number of replicas. The active controller may be a node whose
// configuration lacks those keys, so each broker registers its values as the maxima of features that are never
// finalized.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_METADATA_DEFAULT_REPLICAS_H_
#define QUORATE_METADATA_DEFAULT_REPLICAS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

// The most replicas that a topic gets unless somebody names a factor.
inline constexpr size_t kUnnamedFactorMax = 3;

// default.replication.factor and min.insync.replicas, if they are set.
inline constexpr absl::string_view kNamedFactorFeature = "quorate.named.factor";
inline constexpr absl::string_view kDefaultMinIsrFeature = "quorate.default.min.isr";
// Of a ClusterMember with a disk: the number of its listed members, up to kUnnamedFactorMax.
inline constexpr absl::string_view kListedMembersFeature = "quorate.listed.members";
// Of a ClusterMember with `kafka`: the brokers that a new Kafka topic waits for. Release 1.1 takes it for the factor.
inline constexpr absl::string_view kDefaultReplicasFeature = "quorate.default.replicas";

inline FeatureRange FeatureOfDefault(absl::string_view name, int64_t value) {
  return {std::string(name), 0, static_cast<int16_t>(std::min<int64_t>(value, INT16_MAX))};
}

// The value that the broker has registered under `name`, or 0.
inline int16_t DefaultOfBroker(const BrokerInfo& broker, absl::string_view name) {
  for (const FeatureRange& feature : broker.features) {
    if (feature.name == name) return std::max<int16_t>(feature.max, 0);
  }
  return 0;
}

// The highest value that any broker has registered under `name`, or 0.
inline int16_t DefaultOfBrokers(const MetadataImage& image, absl::string_view name) {
  int16_t highest = 0;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    highest = std::max(highest, DefaultOfBroker(broker, name));
    return true;
  });
  return highest;
}

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_DEFAULT_REPLICAS_H_
