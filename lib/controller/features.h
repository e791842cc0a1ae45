// File: controller/features.h
//
// Feature levels that an operator requests (KIP-584): kafka-features upgrade and downgrade. All features of a request
// are updated or none.
//
// Stateless; works on a Draft.
#ifndef QUORATE_CONTROLLER_FEATURES_H_
#define QUORATE_CONTROLLER_FEATURES_H_

#include "absl/status/statusor.h"
#include "controller/admin_requests.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "controller/requests.h"

namespace quorate::controller {

// INVALID_UPDATE_VERSION, with a message that says why, if a feature can't have the requested level.
absl::StatusOr<UpdateFeaturesResponse> UpdateFeatures(const UpdateFeaturesRequest& request, Draft& draft);

// RaiseVersion raises the feature quorate.version, one level at a time, once every registered broker, voter and
// observer supports the next one (docs/manual/operations.md). The level is never lowered.

// Whether this controller allows a higher quorate.version than the current one.
bool MayRiseFurther(const ControllerConfig& config, const MetadataImage& image);

RaiseVersionResponse RaiseVersion(const RaiseVersionRequest& request, const ControllerConfig& config, Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_FEATURES_H_
