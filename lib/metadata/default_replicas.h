// File: metadata/default_replicas.h
//
// A ClusterMember with `kafka` registers its default replication factor and its min.insync.replicas, each as the
// maximum of a feature that is never finalized. The active controller may be a member without that option, whose own
// defaults are 1.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_METADATA_DEFAULT_REPLICAS_H_
#define QUORATE_METADATA_DEFAULT_REPLICAS_H_

#include <algorithm>
#include <cstdint>

#include "absl/strings/string_view.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

inline constexpr absl::string_view kDefaultReplicasFeature = "quorate.default.replicas";
inline constexpr absl::string_view kDefaultMinIsrFeature = "quorate.default.min.isr";

// The highest value that a broker has registered under `name`, or 1.
inline int16_t DefaultOfMembers(const MetadataImage& image, absl::string_view name) {
  int16_t replicas = 1;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    for (const FeatureRange& feature : broker.features) {
      if (feature.name == name) replicas = std::max(replicas, feature.max);
    }
    return true;
  });
  return replicas;
}

inline int16_t DefaultReplicasOfMembers(const MetadataImage& image) {
  return DefaultOfMembers(image, kDefaultReplicasFeature);
}

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_DEFAULT_REPLICAS_H_
