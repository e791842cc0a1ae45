// File: metadata/former_epoch.h
//
// A starting broker names the last registration of the process whose directory it has. That shows that this process has
// ended. Unlike BrokerRegistrationRequest::previous_epoch, it promises nothing about the broker's records.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_METADATA_FORMER_EPOCH_H_
#define QUORATE_METADATA_FORMER_EPOCH_H_

#include <string>

#include "absl/strings/string_view.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

// A supported feature that is never finalized, for the reason that log_doubt.h gives. Earlier controllers ignore it.
inline constexpr absl::string_view kFormerEpochFeaturePrefix = "former.epoch:";

inline FeatureRange FeatureOfFormerEpoch(BrokerEpoch epoch) {
  return {std::string(kFormerEpochFeaturePrefix) + std::to_string(epoch.value()), 0, 1};
}

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_FORMER_EPOCH_H_
