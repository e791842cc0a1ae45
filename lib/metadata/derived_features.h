// File: metadata/derived_features.h
//
// Kafka's features that are always on. The metadata log has no record for them. ApiVersions
// lists them, and UpdateFeatures accepts their present level, so that a script which enables one in Kafka works too.
#ifndef QUORATE_METADATA_DERIVED_FEATURES_H_
#define QUORATE_METADATA_DERIVED_FEATURES_H_

#include <cstdint>

#include "absl/strings/string_view.h"

namespace quorate::metadata {

struct DerivedFeature {
  absl::string_view name;
  int16_t level = 0;
};

inline constexpr DerivedFeature kDerivedFeatures[] = {
    {"eligible.leader.replicas.version", 1},
    {"group.version", 1},
    {"share.version", 1},        // level 2 would promise dead-letter queues
    {"transaction.version", 2},  // Java's producers choose their protocol by it
};

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_DERIVED_FEATURES_H_
