// File: controller/broker_gone.h
//
// BrokerGone acts on a report that a broker can't be reached (docs/internals/failure-detection.md). A single report
// proves nothing, so the action depends on what all brokers report:
//
// - If the broker's host refuses every other broker's connections, its process is dead, and the broker is fenced.
// - If two other brokers can't reach the broker, it loses its leaderships. It also leaves each ISR that would still
//   have max(2, min.insync.replicas) healthy members.
// - Otherwise the broker is fenced only when its session expires.
//
// BrokerGone modifies only `sessions` and `suspicions`, and adds its metadata records to `draft`.
#ifndef QUORATE_CONTROLLER_BROKER_GONE_H_
#define QUORATE_CONTROLLER_BROKER_GONE_H_

#include "absl/status/statusor.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "controller/requests.h"
#include "controller/sessions.h"
#include "controller/suspicions.h"
#include "controller/unclean_recovery.h"

namespace quorate::controller {

absl::StatusOr<BrokerGoneResponse> BrokerGone(const BrokerGoneRequest& request, const ControllerConfig& config,
                                              const LogReports& reports, Instant now, Sessions& sessions,
                                              Suspicions& suspicions, Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_BROKER_GONE_H_
