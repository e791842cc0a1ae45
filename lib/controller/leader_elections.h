// File: controller/leader_elections.h
//
// Elections that somebody asks for (KIP-183, KIP-460): back to the preferred replicas once the brokers are all there
// again, or to anybody at all, at the price of records.
//
// Stateless; works on a Draft.
#ifndef QUORATE_CONTROLLER_LEADER_ELECTIONS_H_
#define QUORATE_CONTROLLER_LEADER_ELECTIONS_H_

#include "absl/status/statusor.h"
#include "controller/admin_requests.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "controller/log_recovery.h"
#include "controller/slice.h"

namespace quorate::controller {

// Each partition succeeds or fails by itself. An error refuses the whole request: POLICY_VIOLATION, more elections than
// one request may have.
absl::StatusOr<ElectLeadersResponse> ElectLeaders(const ElectLeadersRequest& request, const ControllerConfig& config,
                                                  const LogReports& reports, Portion& portion, Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_LEADER_ELECTIONS_H_
