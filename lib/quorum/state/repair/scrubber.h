// File: quorum/state/repair/scrubber.h
//
// Reads the log and the snapshots in the background, so that damage is found while other copies still exist. It reads
// in small steps with pauses, because commits wait for the same thread and disk.
//
// All calls must run on the engine's strand (its serial executor).
#ifndef QUORATE_QUORUM_STATE_REPAIR_SCRUBBER_H_
#define QUORATE_QUORUM_STATE_REPAIR_SCRUBBER_H_

#include "absl/status/statusor.h"
#include "base/lasting_condition.h"
#include "quorate/log_repair.h"
#include "quorum/state/compaction/snapshot_driver.h"
#include "quorum/state/repair/log_healer.h"
#include "quorum/state/state_context.h"

namespace quorate::quorum {

class Scrubber {
 public:
  Scrubber(StateContext& context, LogHealer& healer, SnapshotDriver& snapshots)
      : context_(context), healer_(healer), snapshots_(snapshots) {}

  // The next pass begins after QuorumOptions::scrub_interval.
  void Schedule();

 private:
  void Begin();
  void ScrubLog(Offset from);
  void OnStep(const absl::StatusOr<ScrubStep>& step);
  void ScrubSnapshot(LogPosition id);

  StateContext& context_;
  LogHealer& healer_;
  SnapshotDriver& snapshots_;
  Offset until_;  // the log's end when the pass began; the log may grow faster than it is read
  LastingCondition failing_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_REPAIR_SCRUBBER_H_
