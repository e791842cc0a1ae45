// File: metadata/shard_feature.h
//
// What a node with a data plane can do beyond release 0.4, as its registration says.
//
// The function keeps no state, so any thread may call it.
#ifndef QUORATE_METADATA_SHARD_FEATURE_H_
#define QUORATE_METADATA_SHARD_FEATURE_H_

#include <algorithm>
#include <cstdint>

#include "absl/strings/string_view.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

// A node registers the newest version of acknowledgements that it reads, as a feature that is never finalized.
inline constexpr absl::string_view kAcknowledgementFeature = "quorate.shard.acknowledgement";
inline constexpr uint8_t kAcknowledgementVersionMax = 2;

// Whether the node, as a leader, reads what its followers know as committed, and confirms the removal of replicas.
inline bool GuardsShardLogs(const BrokerInfo* broker) {
  return broker != nullptr && std::ranges::any_of(broker->features, [](const FeatureRange& feature) {
           return feature.name == kAcknowledgementFeature && feature.max >= 2;
         });
}

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_SHARD_FEATURE_H_
