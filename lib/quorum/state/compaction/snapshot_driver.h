// File: quorum/state/compaction/snapshot_driver.h
//
// Takes snapshots of the state machine (the CommitSink). Also reads, writes and installs snapshots when the Raft core
// asks for that. The file I/O is in snapshot_worker.h. SnapshotSchedule (snapshot_schedule.h) decides when a snapshot
// is due.
//
// All calls must run on the engine's strand (its serial executor).
#ifndef QUORATE_QUORUM_STATE_COMPACTION_SNAPSHOT_DRIVER_H_
#define QUORATE_QUORUM_STATE_COMPACTION_SNAPSHOT_DRIVER_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/lasting_condition.h"
#include "quorum/log/log_driver.h"
#include "quorum/log/log_sizes.h"
#include "quorum/snapshot_schedule.h"
#include "quorum/state/apply/commit_feed.h"
#include "quorum/state/compaction/checkpoint_offer.h"
#include "quorum/state/state_context.h"

namespace quorate::quorum {

class SnapshotDriver {
 public:
  SnapshotDriver(StateContext& context, SnapshotSchedule& snapshot_schedule, LogDriver& log, CommitFeed& feed)
      : context_(context), snapshot_schedule_(snapshot_schedule), log_(log), feed_(feed) {}

  void AdoptLog(LogSizes sizes) { log_sizes_ = std::move(sizes); }
  // The snapshot before the newest. Until this process has taken one, the log's start stands in for it.
  [[nodiscard]] LogPosition previous() const { return std::max(previous_, context_.core->log_start()); }
  // Whether a snapshot that is due would begin, or ask its host for a turn.
  [[nodiscard]] bool MayBegin() const;
  // No snapshot is captured until the state machine has applied the log up to `end`.
  void AwaitReplay(Offset end) { replay_end_ = end; }
  // The state machine has existing data, and a peer could still replay the log without them.
  [[nodiscard]] bool IsStateOutsideLog() const;
  void AdvanceSnapshots();
  // Takes the next step towards the shortest log, if the disk is short of room. Call it after each measurement.
  void MakeRoom();
  // For a host: takes a snapshot, and trims the log to it. Unless that `is_urgent`, a follower that lags keeps the log
  // since the snapshot before. Returns false if the state machine can't take snapshots at present.
  bool ShortenLog(std::shared_ptr<void> until_done, bool is_urgent);
  void EndShortening() { shortening_.reset(); }
  void HoldEmptyOffers(raft::Effects& effects) {
    if (context_.tenancy.sharing().turns && context_.checkpoints != nullptr) offer_.HoldEmptyOffers(effects);
  }
  [[nodiscard]] Offset owes_checkpoint_from() const { return offer_.OwedFrom(); }
  void PerformSnapshotEffects(raft::Effects& effects);

  // Peers get this node's newest snapshot or, with a DiskStateMachine, a checkpoint. {0, 0}: none is ready.
  [[nodiscard]] LogPosition served() const;
  void WantForPeer();
  void ReadChunk(NodeId peer, LogPosition id, uint64_t position, uint32_t bytes_max,
                 SnapshotWorker::Done<absl::StatusOr<raft::SnapshotChunk>> done);
  void CheckServed(LogPosition id);
  // The problem lasts until this node applies more, by whatever way.
  void ReportFailedDownload(LogPosition id, absl::string_view cause);

  // Verifies a snapshot's file, and replaces it from memory if it is damaged or missing.
  void CheckSnapshot(LogPosition id);
  void CheckSnapshot(LogPosition id, absl::Duration pause, absl::AnyInvocable<void(bool intact) &&> done);
  // Takes the next step towards a log that begins after the applied record at `offset`.
  void Cover(Offset offset);
  // Applying continues from a verified copy of a peer's snapshot. The log after it stays.
  [[nodiscard]] bool MaySkipTo(LogPosition id) const;
  void SkipTo(const SnapshotInfo& info);

 private:
  [[nodiscard]] bool MayTakeSnapshot() const;
  [[nodiscard]] bool MayCapture() const;
  [[nodiscard]] bool FollowerNeedsOldLog() const;
  bool TakeTurn();
  void ReadBookedChunk(NodeId peer, LogPosition id, uint64_t position, uint32_t bytes_max,
                       SnapshotWorker::Done<absl::StatusOr<raft::SnapshotChunk>> done);
  void TrimForHost(bool is_urgent);
  [[nodiscard]] bool HasStateToCapture() const;
  void OnCaptured(absl::StatusOr<CapturedState>& captured);
  void OnSnapshotWritten(absl::StatusOr<SnapshotInfo> written);
  [[nodiscard]] uint64_t RetainedBytes() const;
  [[nodiscard]] LogPosition NextLogStart() const;
  void RequestForRepair();
  void ReplaceDamaged();
  void TrimTo(const SnapshotInfo& info);
  void LogRefusedSnapshot(const SnapshotInfo& info, const absl::Status& why);
  void LogProgress(const SnapshotInfo& info, uint64_t bytes);
  void LogOvertaken(const raft::OvertakenDownload& download);

  StateContext& context_;
  SnapshotSchedule& snapshot_schedule_;
  LogDriver& log_;
  CommitFeed& feed_;
  CheckpointOffer offer_{context_, feed_};

  LogSizes log_sizes_;
  LogPosition previous_;
  Offset replay_end_;
  std::optional<Offset> failed_download_end_;
  Instant progress_logged_at_;
  Instant spares_followers_until_ = Instant::Infinite();  // see MakeRoom
  Offset capture_end_;  // the end offset of the snapshot being taken; INT64_MAX until the state is captured
  Offset damaged_end_;  // the end of the newest damaged snapshot that isn't replaced yet, or 0
  std::set<LogPosition> checking_;
  bool requested_for_repair_ = false;
  int failed_for_repair_ = 0;  // in a row
  bool covering_ = false;
  bool has_used_turn_ = false;
  std::shared_ptr<void> shortening_;
  LastingCondition failing_snapshots_;
  LastingCondition refused_snapshots_;
  LastingCondition overtaken_downloads_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_COMPACTION_SNAPSHOT_DRIVER_H_
