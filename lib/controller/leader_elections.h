// File: controller/leader_elections.h
//
// Elections on request (KIP-183, KIP-460): of the preferred replicas once their brokers are back, or of any replica at
// the price of lost records.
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
