// File: controller/reassignments.h
//
// Starts and cancels partition reassignments (KIP-455). They complete in controller/partition_change.h.
//
// Stateless; works on a Draft.
#ifndef QUORATE_CONTROLLER_REASSIGNMENTS_H_
#define QUORATE_CONTROLLER_REASSIGNMENTS_H_

#include "absl/status/statusor.h"
#include "controller/admin_requests.h"
#include "controller/bounds.h"
#include "controller/config.h"
#include "controller/draft.h"

namespace quorate::controller {

// Each partition succeeds or fails by itself. The whole request fails with UNSUPPORTED_VERSION if quorate.version is
// too low.
absl::StatusOr<AlterReassignmentsResponse> AlterReassignments(const AlterReassignmentsRequest& request,
                                                              const ControllerConfig& config, Portion& portion,
                                                              Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_REASSIGNMENTS_H_
