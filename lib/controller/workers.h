// File: controller/workers.h
//
// A worker is a broker without a disk. It asks for an id at each start, and then registers as any broker does. No
// other process ever has that id, so nobody waits for a worker's return, and the controller removes its registration.
// docs/internals/workers.md says why that is safe.
//
// Not thread-safe; used by the controller.
#ifndef QUORATE_CONTROLLER_WORKERS_H_
#define QUORATE_CONTROLLER_WORKERS_H_

#include "absl/status/statusor.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "controller/requests.h"
#include "controller/sessions.h"
#include "controller/unclean_recovery.h"
#include "quorate/environment.h"

namespace quorate::controller {

absl::StatusOr<AssignWorkerIdResponse> AssignWorkerId(const AssignWorkerIdRequest& request,
                                                      const ControllerConfig& config, Draft& draft);

// Unregisters the fenced workers that have been silent for two sessions. One that shuts down is unregistered with its
// last heartbeat (controller/registry.h).
class SilentWorkers {
 public:
  // Call it whenever a registration has changed, and for each one when the controller becomes active.
  void Note(const BrokerInfo& broker);
  [[nodiscard]] Instant next_deadline() const { return due_; }
  // `draft` must be empty, and the sweeper idle.
  void OnTime(Instant now, const ControllerConfig& config, const LogReports& reports, const Sessions& sessions,
              Draft& draft);

 private:
  Instant due_ = Instant::Infinite();
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_WORKERS_H_
