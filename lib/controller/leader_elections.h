// File: controller/leader_elections.h
//
// Runs leader elections on request (KIP-183, KIP-460). A preferred election makes the partition's first replica the
// leader, if that replica is in sync. An unclean election may choose any replica, and may lose records.
//
// ElectLeaders keeps no state; it adds its records to `draft`.
#ifndef QUORATE_CONTROLLER_LEADER_ELECTIONS_H_
#define QUORATE_CONTROLLER_LEADER_ELECTIONS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "controller/admin_requests.h"
#include "controller/bounds.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "controller/suspicions.h"
#include "controller/unclean_recovery.h"
#include "quorate/environment.h"

namespace quorate::controller {

// Each partition's election succeeds or fails independently. The whole request fails with POLICY_VIOLATION if it needs
// too many elections. One call handles a bounded number of partitions, starting at `portion.from`. If partitions
// remain, it sets `portion.next`.
absl::StatusOr<ElectLeadersResponse> ElectLeaders(const ElectLeadersRequest& request, const ControllerConfig& config,
                                                  const LogReports& reports, Portion& portion, Draft& draft);

// Moves leaderships back to the preferred replicas automatically (auto.leader.rebalance.enable). Without balancing, the
// last broker of a rolling restart would lead no partitions, and the other brokers would do its work.
//
// The class scans all partitions periodically; one scan is called a pass. A pass is skipped if the previous pass found
// no work and nothing has changed in the meantime. A pass runs in short steps, so that the controller can handle
// heartbeats in between. A leadership moves only to a preferred replica that is unfenced and in sync. A broker that
// comes back must wait for the next pass. So a flapping broker doesn't regain its leaderships every time it returns.
//
// Not thread-safe. The caller supplies the current time.
class LeaderBalance {
 public:
  enum class Goal : uint8_t {
    kPreferredReplica,
    kValidCertificate,  // only takes leaderships from brokers whose certificates have expired
  };
  // An infinite interval turns balancing off.
  explicit LeaderBalance(absl::Duration interval, Goal goal = Goal::kPreferredReplica)
      : interval_(interval), goal_(goal) {}

  // Call it when this controller becomes active. The first pass runs one interval later. Some brokers may have failed
  // together with the previous controller, and the delay gives them time to come back.
  void Begin(Instant now);
  // Call it when partitions or brokers have changed.
  void OnChanged() { changed_ = true; }

  [[nodiscard]] Instant next_deadline() const { return due_; }
  // Runs one step of a pass if next_deadline() has been reached. If the pass isn't complete, the next step is due at
  // once.
  void OnTime(Instant now, const Suspicions& suspicions, const LogReports& reports, Draft& draft);

 private:
  const absl::Duration interval_;
  const Goal goal_;
  Instant due_ = Instant::Infinite();
  bool changed_ = true;
  std::optional<std::string> at_;  // the name of the topic at which the pass resumes; nullopt between passes
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_LEADER_ELECTIONS_H_
