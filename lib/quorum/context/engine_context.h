// File: quorum/context/engine_context.h
//
// The state that all parts of a quorum engine (engine.h) share. It includes the application's options and adapters, the
// Raft core, and the flags that say whether the node still runs. It also includes the strand, a serial executor on
// which the engine's code runs.
//
// Any thread may call Now, Log and RunUnlessStopped. Mutable fields belong to the strand.
#ifndef QUORATE_QUORUM_CONTEXT_ENGINE_CONTEXT_H_
#define QUORATE_QUORUM_CONTEXT_ENGINE_CONTEXT_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/metrics.h"
#include "base/problem_kinds.h"
#include "base/problem_list.h"
#include "quorate/quorum_node.h"
#include "quorate/status.h"
#include "quorum/admin/membership/members.h"
#include "quorum/context/host_turns.h"
#include "quorum/context/tenancy.h"
#include "quorum/context/trial_order.h"
#include "quorum/log/disk_room.h"
#include "quorum/pending.h"
#include "quorum/recover.h"
#include "quorum/snapshot_file.h"
#include "quorum/snapshot_worker.h"
#include "quorum/state/database/database_note.h"
#include "quorum/strand.h"
#include "raft/engine_core.h"

namespace quorate::quorum {

class OwnProgram;

// ---- Commit sink ----------------------------------------------------------------------------------------------------
//
// CommitSink receives the records that an engine commits (engine.h). The engine and the sink exchange the structs
// below.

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
  // Reports that a shutdown has begun, which may be that of the node's host.
  virtual void Stopping() {}
  // Reports that the node has halted itself. The sink gets no further calls.
  virtual void Halted(const absl::Status& cause) = 0;
};

// ---- Engine context -------------------------------------------------------------------------------------------------

// The metrics of one quorum member. The engine updates the fields; Collect derives the other metrics from a
// QuorumDescription.
//
// Thread-safe.
struct QuorumMetrics {
  LatencyHistogram commit_duration;
  LatencyHistogram append_duration;
  EventCounter leader_changes;
  EventCounter repairs;

  void Collect(const QuorumDescription& quorum, MetricsBuilder* out) const;
};

// The leader's endpoint for callers that want a single address.
inline Endpoint DefaultEndpoint(const LeaderInfo& leader) {
  return leader.endpoints.empty() ? Endpoint{} : leader.endpoints.front();
}

// What is known to be wrong with the application's state (soundness.h).
enum class StateFlaw : uint8_t { kNone, kDamaged, kDiffers };

struct EngineContext {
  // The strand calls `flush` each time it has run a group of queued tasks.
  EngineContext(QuorumOptions quorum_options, QuorumDependencies adapters, CommitSink* commit_sink,
                absl::AnyInvocable<void()> flush, absl::AnyInvocable<void(absl::Status)> on_halt);

  [[nodiscard]] Instant Now() const { return dependencies.clock->Now(); }
  void Log(LogLevel level, absl::string_view component, absl::string_view line) const {
    dependencies.log_sink->Write(level, component, line);
  }
  [[nodiscard]] bool runs() const { return !stopped && core != nullptr; }
  // Runs `task` on the strand. Skips the task if the engine isn't running when the task's turn comes.
  template <typename F>
  void RunUnlessStopped(F task) {
    strand.Run([this, task = std::move(task)]() mutable {
      if (runs()) std::move(task)();
    });
  }
  void RunLater(absl::Duration delay, Task task);  // likewise
  // Runs `read`, which fetches data for a peer, when the host has room to send more. It holds the turn until it is
  // done.
  void ReadForPeer(NodeId peer, absl::AnyInvocable<void(Tenancy::Turn) &&> read);
  // Tenancy::AwaitShare. `take` runs on the strand, unless the engine has stopped or halted.
  void AwaitShare(Work work, ShareTaker take);
  // Returns a callback for any thread, which runs `done` on the strand unless the engine has stopped.
  CaptureDone OnStrand(absl::AnyInvocable<void(absl::StatusOr<CapturedState>&)> done);
  // Checks the captured position against the log, and returns the head of its snapshot.
  [[nodiscard]] absl::StatusOr<SnapshotHead> HeadOf(const CapturedState& captured) const;

  const QuorumOptions options;
  QuorumDependencies dependencies;
  CommitSink* const sink;
  absl::AnyInvocable<void(absl::Status)> halt;  // stops this node for good
  std::unique_ptr<Executor> timer;              // runs timers and the fault callback; takes over a busy strand
  Strand strand;
  std::unique_ptr<raft::EngineCore> core;       // null before Start
  std::unique_ptr<SnapshotWorker> snapshots;    // null without a snapshot store
  std::unique_ptr<SnapshotWorker> checkpoints;  // for CheckpointOffer; null without a DiskStateMachine
  StartingState starting_state;
  DiskRoom disk_room;
  HostTurns turns{*this};
  Tenancy* tenancy = nullptr;           // null unless a QuorumHost runs this node; set before the start
  bool applies_inline = false;          // see inline_executor.h; likewise
  const OwnProgram* program = nullptr;  // null without a DiskStateMachine; likewise

  QuorumOwner owner = QuorumOwner::kMember;  // likewise
  QuorumMetrics metrics;
  // Runs `note` on this member's metrics, and on those that its host keeps for all groups.
  template <typename Note>
  void Measure(Note note) {
    note(metrics);
    if (tenancy != nullptr) note(tenancy->metrics_of_host());
  }
  ProblemList problems{dependencies.clock, dependencies.log_sink};  // for any thread
  absl::Status fault;
  std::string damage;  // in the log, or whatever keeps the core from starting; it awaits repair
  std::string snapshot_damage;
  std::string awaited_migration;  // why a new quorum takes no writes and reads yet (M-242); empty: it does
  std::atomic<StateFlaw> flaw{StateFlaw::kNone};  // for any thread
  [[nodiscard]] bool is_unsound() const { return flaw != StateFlaw::kNone; }
  // Reports a read of the log that met damage. Returns true if a repair is attempted, so that the read may be repeated.
  absl::AnyInvocable<bool(Offset)> heal;
  bool stopping = false;  // ShutdownAsync was called: no new calls are accepted
  bool stopped = false;   // every call is completed; late callbacks are ignored
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_ENGINE_CONTEXT_H_
