// File: quorum/snapshot_driver.h
//
// Takes snapshots of the state machine (the CommitSink). Also reads, writes and installs snapshots when the Raft core
// asks for that. The file I/O is in snapshot_worker.h. SnapshotSchedule (snapshot_schedule.h) decides when a snapshot
// is due.
//
// All calls must run on the engine's strand (its serial executor).
#ifndef QUORATE_QUORUM_SNAPSHOT_DRIVER_H_
#define QUORATE_QUORUM_SNAPSHOT_DRIVER_H_

#include <set>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/lasting_condition.h"
#include "quorum/commit_feed.h"
#include "quorum/engine_context.h"
#include "quorum/log_driver.h"
#include "quorum/snapshot_schedule.h"

namespace quorate::quorum {

class SnapshotDriver {
 public:
  SnapshotDriver(EngineContext& context, SnapshotSchedule& snapshot_schedule, LogDriver& log, CommitFeed& feed)
      : context_(context), snapshot_schedule_(snapshot_schedule), log_(log), feed_(feed) {}

  [[nodiscard]] bool MayTakeSnapshot() const;
  void AdvanceSnapshots();
  void PerformSnapshotEffects(raft::Effects& effects);

  // Verifies a snapshot's file, and replaces it from memory if it is damaged or missing.
  void CheckSnapshot(LogPosition id);
  void CheckSnapshot(LogPosition id, absl::Duration pause, absl::AnyInvocable<void(bool intact) &&> done);
  // Takes the next step towards a log that begins after the applied record at `offset`.
  void Cover(Offset offset);
  // Applying continues from a verified copy of a peer's snapshot. The log after it stays.
  [[nodiscard]] bool MaySkipTo(LogPosition id) const;
  void SkipTo(const SnapshotInfo& info);

 private:
  void OnCaptured(absl::StatusOr<CapturedState>& captured);
  [[nodiscard]] absl::Status CheckCaptured(const CapturedState& captured) const;
  void OnSnapshotWritten(absl::StatusOr<SnapshotInfo> written);
  void RequestForRepair();
  void ReplaceDamaged();
  void TrimTo(const SnapshotInfo& info);
  void LogRefusedSnapshot(const SnapshotInfo& info, const absl::Status& why);
  void LogOvertaken(const raft::OvertakenDownload& download);

  EngineContext& context_;
  SnapshotSchedule& snapshot_schedule_;
  LogDriver& log_;
  CommitFeed& feed_;

  Offset capture_end_;  // the end offset of the snapshot being taken; INT64_MAX until the state is captured
  Offset damaged_end_;  // the end of the newest damaged snapshot that isn't replaced yet, or 0
  std::set<LogPosition> checking_;
  bool requested_for_repair_ = false;
  int failed_for_repair_ = 0;  // in a row
  bool covering_ = false;
  LastingCondition failing_snapshots_;
  LastingCondition refused_snapshots_;
  LastingCondition overtaken_downloads_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_SNAPSHOT_DRIVER_H_
