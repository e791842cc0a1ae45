// File: quorum/state/commit_sink.h
//
// CommitSink receives the records that an engine commits (engine.h). The engine and the sink exchange the structs
// below.
#ifndef QUORATE_QUORUM_STATE_COMMIT_SINK_H_
#define QUORATE_QUORUM_STATE_COMMIT_SINK_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "quorate/backup.h"
#include "quorate/quorum_node.h"
#include "quorate/status.h"
#include "quorum/pending.h"
#include "quorum/recover.h"
#include "quorum/snapshot_file.h"
#include "quorum/state/database_note.h"
#include "quorum/state/members.h"
#include "quorum/state/snapshots/checkpoint_stream.h"
#include "quorum/state/trial_order.h"

namespace quorate::quorum {

// Committed batches, together with this node's pending proposals whose records are in those batches. The sink completes
// each proposal with ProposalWaiter::Complete, and then calls Engine::Applied.
struct CommittedChunk {
  std::vector<Batch> batches;  // data and control batches, in order; they directly follow the previous chunk
  std::vector<std::shared_ptr<ProposalWaiter>> proposals;  // in offset order; no proposal spans two batches
  [[nodiscard]] Offset end() const { return batches.back().end_offset(); }
};

// A sink's state between two batches. The engine writes it to a snapshot while the sink keeps applying batches.
struct CapturedState {
  LogPosition position;                    // the end of the applied records; {0, 0} if there are none
  int64_t append_time_ms = 0;              // the append time of the last applied batch
  std::unique_ptr<SnapshotSource> source;  // null if the sink takes no snapshots
  uint64_t session_records = 0;            // the source begins with this many client session records
  SnapshotKind kind = SnapshotKind::kWhole;
  std::weak_ptr<OwnedFolder> folder = {};  // a checkpoint's files, which the source owns
  StateVersions versions = {};
  uint64_t message_records = 0;  // the last so many of the session records, which a backup keeps
};
using CaptureDone = absl::AnyInvocable<void(absl::StatusOr<CapturedState>) &&>;

// A verified snapshot that replaces the sink's state. Any thread may read the records, but only one thread at a time.
// Reading blocks.
struct SnapshotToLoad {
  LogPosition position;
  int64_t append_time_ms = 0;  // the append time of the snapshot's last batch
  std::unique_ptr<SnapshotFileReader> records;
};

// What a sink has before it gets a snapshot or a batch.
struct StartingState {
  LogPosition position = {};  // a database reflects the log up to here; at offset 0, the epoch is an earlier quorum's
  bool precedes_log = false;  // the state has data that no record contains
  uint64_t backup = 0;        // BackupInfo::digest, if the state is from a backup and no snapshot has it yet
};

// Receives the engine's commits. Called on the strand; must not block.
class CommitSink {
 public:
  virtual ~CommitSink() = default;
  // The next two run while the engine starts, off the strand, and may block. OpenState precedes the opening of the
  // stores, and returns StoreRecovery::Parts::database_end.
  virtual absl::StatusOr<std::optional<Offset>> OpenState() { return std::nullopt; }
  virtual absl::StatusOr<StartingState> Resume(const RecoveredStores& /*stores*/) { return StartingState(); }
  // Likewise, between those two: syncs the database, and returns its note. The note is empty without a usable database.
  virtual absl::StatusOr<DatabaseNote> SyncedNote() { return DatabaseNote(); }
  // Applies the chunk, now or later. The sink must call Engine::Applied(chunk.end()) for each chunk, in order. The
  // engine lets only a few chunks be outstanding at a time.
  virtual void Commit(CommittedChunk chunk) = 0;
  // Tries a batch that follows all chunks so far, and keeps the trial until a chunk or UndoTrial comes. `done` runs
  // once, on any thread. Only the sink of a database with trials is asked.
  virtual void Try(const std::shared_ptr<TrialOrder>& order, TrialDone done) {
    std::move(done)({.passed = order->proposals.size()});
  }
  virtual void UndoTrial() {}
  // Captures the applied state, now or a little later. `done` runs once, on any thread. If the capture fails, the
  // engine retries it later.
  virtual void Capture(CaptureDone done) { std::move(done)(CapturedState()); }
  // Like Capture, but the result is complete without this node's database. Only a DiskStateMachine's sink is asked.
  virtual void CaptureForPeer(CaptureDone done) { Capture(std::move(done)); }
  // Reports that a snapshot of the sink's state is durable.
  virtual void SnapshotTaken(LogPosition /*position*/) {}
  // Returns the time when the sink expects to finish its current urgent work. The engine postpones a scheduled
  // snapshot until that time, but not indefinitely.
  [[nodiscard]] virtual Instant busy_until() const { return {}; }
  // Starts replacing the state with a snapshot, after all earlier chunks. The sink calls Engine::Loaded on success, or
  // Engine::Halt on failure. No chunk arrives during the load. The next chunk begins at the snapshot's end (I-23).
  // Fails if the sink can't load snapshots.
  virtual absl::Status Load(SnapshotToLoad snapshot) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("the log begins with a snapshot up to offset ", snapshot.position.end.value(),
                                  ", which nobody here knows how to load"));
  }
  // Called with true when the sink has spent longer than timeouts.apply_stall on one call or snapshot. Called with
  // false when the sink has recovered.
  virtual void ApplyStalled(bool stalled) { (void)stalled; }
  // Reports the newest leadership. The call is ordered after all earlier Commit calls. On a new leader,
  // `leadership.is_self` stays false until the node has applied the records of earlier epochs.
  virtual void LeadershipChanged(const Leadership& leadership) = 0;
  // Reports the newest view of the members, from Engine::SurveyMembers on.
  virtual void MembersChanged(const Members& /*members*/) {}
  // Reports that the node's place in the quorum's history may have changed.
  virtual void HistoryChanged(const raft::HistoryStatus& /*status*/) {}
  // Reports whether a majority of the voters had another state at `offset`, or this one (soundness.h). `done` runs on
  // any thread, once the verdict is in force.
  virtual void Judged(Offset /*offset*/, bool /*differs*/, Task done) { std::move(done)(); }
  // Reports that the disk needs the space that the database's views pin (DiskRoom::revokes_views).
  virtual void RevokeViews(const absl::Status& /*cause*/) {}
  // QuorumNode::Backup, for a host, which knows only the engine.
  virtual void Backup(const std::string& /*directory*/, absl::Duration /*timeout*/,
                      absl::AnyInvocable<void(absl::StatusOr<BackupInfo>) &&> done) {
    std::move(done)(absl::UnimplementedError("this replica takes no backups"));
  }
  // Reports that a shutdown has begun, which may be that of the node's host.
  virtual void Stopping() {}
  // Reports that the node has halted itself. The sink gets no further calls.
  virtual void Halted(const absl::Status& cause) = 0;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_COMMIT_SINK_H_
