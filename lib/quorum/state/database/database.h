// File: quorum/state/database/database.h
//
// Makes all calls that only a DiskStateMachine has, and checks that the database belongs to this quorum's log
// (docs/internals/state-on-disk.md).
//
// Open and Resume run while the node starts. Close runs on any thread, and all else on the apply thread.
#ifndef QUORATE_QUORUM_STATE_DATABASE_DATABASE_H_
#define QUORATE_QUORUM_STATE_DATABASE_DATABASE_H_

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "quorate/quorum_node.h"
#include "quorum/state/application_code.h"
#include "quorum/state/commit_sink.h"
#include "quorum/state/database_note.h"
#include "quorum/state/session_table.h"
#include "quorum/state/snapshots/checkpoint_stream.h"
#include "quorum/state/state_versions.h"

namespace quorate::quorum {

class Database {
 public:
  using CheckpointDone = absl::AnyInvocable<void(absl::StatusOr<std::unique_ptr<CheckpointSource>>) &&>;

  // The pointers outlive this object.
  Database(const QuorumOptions& options, const QuorumDependencies& dependencies, HostCode* host,
           const std::atomic<bool>* abandoned, Executor* apply, OwnProgram* program);

  // See CommitSink::OpenState and CommitSink::Resume.
  absl::StatusOr<std::optional<Offset>> Open();
  absl::StatusOr<StartingState> Resume(const RecoveredStores& stores);
  // See CommitSink::SyncedNote.
  absl::StatusOr<DatabaseNote> SyncedNote();
  // Installs the backup first, unless an earlier start has. Refuses a database that has other data.
  absl::StatusOr<StartingState> ResumeFromBackup(const BackupInfo& backup, SnapshotFileReader& records,
                                                 const RecoveredStores& stores);
  // A checkpoint that ends later finds nobody to tell.
  void Close();

  // The database reflects the log below this position, so the state machine must not see those records again.
  [[nodiscard]] LogPosition stored() const { return note_.has_records ? note_.position : LogPosition(); }
  // Fails unless a log with this batch, or this snapshot, can lead to stored(), or continue it.
  [[nodiscard]] absl::Status CheckFits(Offset begin, LogPosition end, int64_t append_time_ms) const;
  // The error for a log that has other records than the database, as `evidence` shows.
  [[nodiscard]] absl::Status Misfit(absl::string_view evidence) const;
  // Hands out the results that the note had for a proposal below stored().
  std::vector<std::string> TakeResults(Offset offset);

  absl::Status SetHistory(HistoryId history);
  // The voters as of the next commit.
  void NoteVoters(const std::vector<Voter>& voters) { has_sole_voter_ = voters.size() == 1; }
  void NoteVotersIn(const Batch& batch);
  void SetMarks(StateMarks marks) { marks_ = marks; }  // likewise
  [[nodiscard]] StateMarks stored_marks() const { return note_.marks; }
  // Likewise.
  void SetVersions(const StateVersions& versions, bool is_new) {
    versions_ = versions;
    is_new_ = is_new;
  }
  [[nodiscard]] VersionsReport stored_versions() const {
    return {note_.versions, !note_.has_records || note_.is_unwritten};
  }
  void SetMessages(std::string messages) { new_messages_ = std::move(messages); }  // likewise
  [[nodiscard]] const std::string& stored_messages() const { return note_.messages; }
  // A durable snapshot has the sessions' results below `end`.
  void NoteSnapshot(Offset end);
  // Notes omit the results below this offset. It is the older snapshot's end, because a start goes back to that one if
  // the newest is damaged.
  [[nodiscard]] Offset results_begin() const { return results_begin_; }
  // Whether the note lacks a new history, although no record may have been applied since.
  [[nodiscard]] bool has_old_history() const { return note_.has_records && note_.history != history_; }
  // Without the messages, which no snapshot takes over.
  [[nodiscard]] size_t note_bytes() const { return note_bytes_; }

  // Does nothing if the note would stay the same. `has_records`: the state machine got records since the last commit.
  absl::Status Commit(LogPosition position, int64_t append_time_ms, bool has_records, const SessionTable& sessions);
  absl::Status Sync();
  // Why the disk is too small for that migration; empty if it fits.
  std::string FindLackOfRoom(int32_t migration);
  absl::Status Migrate(LoggedMigration migration);
  absl::Status AdoptKey(Offset offset, absl::string_view key);
  // An exception fails the trial, and not the node.
  absl::StatusOr<TrialResult> Try(absl::Span<const CommittedRecord> records, const TrialLimits& limits);
  absl::Status UndoTrial();
  uint64_t MeasureRoom();
  absl::StatusOr<uint64_t> HashOfChanges(Offset begin, Offset end);
  // Fails with kCorruption if the application reports a loss of data.
  absl::Status Probe();
  // The application makes one checkpoint at a time, so another one has to wait.
  [[nodiscard]] bool makes_checkpoint() const { return makes_checkpoint_; }
  void AfterCheckpoint(Task task) { after_checkpoint_.push_back(std::move(task)); }
  // `done` runs later, on the apply thread.
  void Checkpoint(CheckpointDone done);
  // The database may have records that a snapshot of another history lacks. After a recovery, this keeps a backup of
  // it. Otherwise it fails (M-96).
  absl::Status PrepareReplacement(const SnapshotHead& head);
  // `origin` is the cluster that has made the checkpoint, if that may be another one.
  absl::Status Install(SnapshotFileReader& records, LogPosition position, absl::FunctionRef<void()> progressed,
                       std::optional<ClusterId> origin = std::nullopt);

 private:
  class Gate;

  absl::Status Call(absl::string_view method, absl::FunctionRef<absl::Status()> call, Reason reason = Reason::kHalted);
  absl::Status ReadNote();
  void LogWarnings(const std::string& event, const std::vector<std::string>& warnings) const;
  absl::Status Store(const DatabaseNote& note, std::string bytes);
  // Declares the data to be those with which a new log begins.
  absl::Status PrecedeLog(Epoch old_epoch, HistoryId backup);
  // Zero before the log's first record.
  [[nodiscard]] HistoryId stored_history() const { return stored().end > Offset(0) ? note_.history : HistoryId(); }
  absl::Status SetAside();
  absl::Status MakeEmpty(const std::string& folder) const;
  [[nodiscard]] absl::Status CheckOwn() const;

  DiskStateMachine* const machine_;
  HostCode* const host_;
  const std::atomic<bool>* const abandoned_;
  FileSystem* const files_;
  Clock* const clock_;
  const std::shared_ptr<LogSink> log_sink_;
  const std::string directory_;
  const ClusterId cluster_;
  const bool existing_state_;
  const std::shared_ptr<Gate> gate_;
  OwnProgram* const program_;  // Open completes it

  DatabaseNote note_;  // the last one that was stored
  size_t note_bytes_ = 0;
  uint64_t checkpoints_ = 0;
  bool was_opened_ = false;
  bool has_foreign_data_ = false;  // data without a note
  SessionResults results_;
  HistoryId history_;
  bool has_sole_voter_ = false;
  StateMarks marks_;
  StateVersions versions_;
  bool is_new_ = true;
  std::optional<std::string> new_messages_;
  Offset newest_snapshot_end_;
  Offset results_begin_;
  bool makes_checkpoint_ = false;
  std::vector<Task> after_checkpoint_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_DATABASE_DATABASE_H_
