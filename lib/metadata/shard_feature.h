// File: metadata/shard_feature.h
//
// The feature that a node with a data plane registers. Release 1.1 reads it: without it, a follower sends no committed
// offset to this node, and a controller awaits no confirmation from it before it removes replicas.
#ifndef QUORATE_METADATA_SHARD_FEATURE_H_
#define QUORATE_METADATA_SHARD_FEATURE_H_

#include <cstdint>

#include "absl/strings/string_view.h"

namespace quorate::metadata {

// A node registers the newest version of acknowledgements that it reads, as a feature that is never finalized.
inline constexpr absl::string_view kAcknowledgementFeature = "quorate.shard.acknowledgement";
inline constexpr uint8_t kAcknowledgementVersionMax = 2;

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_SHARD_FEATURE_H_
