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
#include "controller/draft.h"

namespace quorate::controller {

// INVALID_UPDATE_VERSION, with a message that says why, if a feature can't have the requested level.
absl::StatusOr<UpdateFeaturesResponse> UpdateFeatures(const UpdateFeaturesRequest& request, Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_FEATURES_H_
