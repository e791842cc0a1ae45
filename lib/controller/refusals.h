// File: controller/refusals.h
//
// Remembers which nodes have given up an application's partition, and slows down a partition that no node serves
// (docs/internals/placer.md). A leader repeats its resignation until it is relieved, or serves again.
//
// The refusals are in the metadata. Only their timers aren't: a new controller starts those again.
//
// Not thread-safe; owned by the controller.
#ifndef QUORATE_CONTROLLER_REFUSALS_H_
#define QUORATE_CONTROLLER_REFUSALS_H_

#include <cstdint>
#include <map>

#include "absl/status/status.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "quorate/environment.h"

namespace quorate::controller {

// Records that the present leader can't serve the partition. Returns RefusalsRecord::count, or 0 if the cluster's level
// has no such records.
int32_t RecordRefusal(const PartitionId& id, const PartitionInfo& current, Draft& draft);

class Refusals {
 public:
  void Clear() { timers_.clear(); }
  // Records the leader's resignation. Fails with INELIGIBLE_REPLICA while the partition must stay where it is.
  absl::Status OnResignation(const PartitionId& id, const PartitionInfo& current, Instant now, Draft& draft);
  // Ages the refusals of the partitions that are served again.
  void OnTime(Instant now, const ControllerConfig& config, Draft& draft);

 private:
  struct Timer {
    int32_t leader_epoch = -1;
    Instant first;  // the first resignation in that epoch
    Instant last;
    absl::Duration relapse = {};  // how long that leader took to resign, after its predecessor
  };

  Timer& TimerOf(const PartitionId& id, int32_t leader_epoch, Instant now);

  std::map<PartitionId, Timer> timers_;
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_REFUSALS_H_
