// File: controller/placement_requests.h
//
// The operator's requests about the placer's memory. The functions keep no state.
#ifndef QUORATE_CONTROLLER_PLACEMENT_REQUESTS_H_
#define QUORATE_CONTROLLER_PLACEMENT_REQUESTS_H_

#include "absl/status/statusor.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "wire/messages/quorate.h"

namespace quorate::controller {

absl::StatusOr<wire::DescribePlacementResponse> DescribePlacement(const wire::DescribePlacementRequest& request,
                                                                  const ControllerConfig& config, Draft& draft);

// Does one slice of the work, even if the automatic balance is off.
absl::StatusOr<wire::RebalanceOwnersResponse> RebalanceOwners(const wire::RebalanceOwnersRequest& request,
                                                              const ControllerConfig& config, Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_PLACEMENT_REQUESTS_H_
