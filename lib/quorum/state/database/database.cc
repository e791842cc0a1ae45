#include "quorum/state/database/database.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "base/caught.h"
#include "base/mutex.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/state/snapshots/backup_files.h"
#include "quorum/state/snapshots/checkpoint_store.h"
#include "quorum/state/snapshots/checkpoint_stream.h"
#include "raft/control_records.h"
#include "raft/voter_set.h"
#include "storage/layout.h"

namespace quorate::quorum {
namespace {

constexpr absl::string_view kMadeFolder = "made";
constexpr absl::string_view kReceivedFolder = "received";

template <typename... Parts>
absl::Status RefuseDatabase(Reason reason, const Parts&... parts) {
  return MakeError(
      reason, Outcome::kNotApplied,
      absl::StrCat(parts...,
                   ". Use the right database, or move this one away, so that the member gets a "
                   "new one from the log or from a peer. If it is the only copy of your data, keep it, and "
                   "found a new quorum with existing_state, in an empty quorum directory"));
}

absl::Status OtherHistory(HistoryId stored, HistoryId own) {
  return RefuseDatabase(Reason::kWrongCluster, "the database is from history ", stored.ToString(),
                        ", and the quorum has history ", own.ToString());
}

bool AreDifferent(HistoryId a, HistoryId b) { return !a.is_zero() && !b.is_zero() && a != b; }

}  // namespace

// Lets the application end a checkpoint on any thread, even after the node is gone.
class Database::Gate {
 public:
  explicit Gate(Executor* apply) : apply_(apply) {}

  void Post(Task task) {
    const MutexLock lock(mutex_);
    if (apply_ != nullptr) apply_->Post(std::move(task));
  }
  void Close() {
    const MutexLock lock(mutex_);
    apply_ = nullptr;
    changed_.NotifyAll();
  }
  // Returns the result of the latest checkpoint.
  absl::Status AwaitEnding() {
    const MutexLock lock(mutex_);
    while (!result_.has_value() && apply_ != nullptr) changed_.Wait(mutex_);
    return result_.value_or(absl::CancelledError("this node stops"));
  }

  // Reports a checkpoint's end once, also if the application throws, or drops its callback.
  class Ending {
   public:
    Ending(std::shared_ptr<Gate> gate, DiskStateMachine::Done done) : gate_(std::move(gate)), done_(std::move(done)) {
      gate_->SetResult(std::nullopt);
    }
    ~Ending() { End(absl::CancelledError("Checkpoint has dropped its callback")); }
    Ending(const Ending&) = delete;
    Ending& operator=(const Ending&) = delete;

    void End(absl::Status status) {
      if (ended_.exchange(true)) return;
      gate_->SetResult(status);
      gate_->Post([done = std::move(done_), status = std::move(status)]() mutable { std::move(done)(status); });
    }

   private:
    const std::shared_ptr<Gate> gate_;
    DiskStateMachine::Done done_;
    std::atomic<bool> ended_{false};
  };

 private:
  void SetResult(std::optional<absl::Status> result) {
    const MutexLock lock(mutex_);
    result_ = std::move(result);
    changed_.NotifyAll();
  }

  Mutex mutex_;
  CondVar changed_;
  std::optional<absl::Status> result_ QUORATE_GUARDED_BY(mutex_) = absl::OkStatus();  // nullopt while one is made
  Executor* apply_ QUORATE_GUARDED_BY(mutex_);
};

Database::Database(const QuorumOptions& options, const QuorumDependencies& dependencies, HostCode* host,
                   const std::atomic<bool>* abandoned, Executor* apply, OwnProgram* program)
    : machine_(dependencies.disk_state_machine),
      host_(host),
      abandoned_(abandoned),
      files_(dependencies.files),
      clock_(dependencies.clock),
      log_sink_(dependencies.log_sink),
      directory_(dependencies.checkpoint_directory),
      cluster_(options.cluster_id),
      existing_state_(options.existing_state),
      gate_(std::make_shared<Gate>(apply)),
      program_(program) {}

void Database::Close() { gate_->Close(); }

absl::Status Database::Call(absl::string_view method, absl::FunctionRef<absl::Status()> call, Reason reason) {
  return host_->Run([&] { return absl::StrCat("the state machine's ", method); },
                    [&] { return *abandoned_ ? absl::CancelledError("the host has left") : call(); }, reason);
}

absl::Status Database::MakeEmpty(const std::string& folder) const {
  const absl::Status removed = RemoveTree(files_, folder);
  return removed.ok() ? files_->CreateDirectories(folder) : removed;
}

void Database::LogWarnings(const std::string& event, const std::vector<std::string>& warnings) const {
  if (log_sink_ == nullptr || !log_sink_->Enabled(LogLevel::kWarning)) return;
  for (const std::string& warning : warnings) {
    log_sink_->Write(LogLevel::kWarning, "quorum",
                     absl::StrCat(event, " cause=\"", absl::StrReplaceAll(warning, {{"\"", "'"}, {"\n", " "}}), "\""));
  }
}

// ---- Starting ----

absl::Status Database::ReadNote() {
  OpenedDatabase opened;
  absl::Status called = Call("Open", [&] {
    absl::StatusOr<OpenedDatabase> result = machine_->Open();
    if (!result.ok()) return result.status();
    opened = *std::move(result);
    return absl::OkStatus();
  });
  if (!called.ok()) return called;
  // The strand reads the program from the start on.
  if (!std::exchange(was_opened_, true)) {
    program_->set_settings(DatabaseSettings(opened.settings));
    LogWarnings("event=database_warning", opened.warnings);
  }
  has_foreign_data_ = opened.note.empty() && opened.has_data;
  note_ = {.cluster = cluster_};
  if (opened.note.empty()) return absl::OkStatus();
  const absl::StatusOr<DatabaseNote> note = DecodeNote(opened.note, &results_);
  if (!note.ok()) return note.status();
  note_ = *note;
  return program_->CheckRuns(note_.versions, "the database");  // M-240
}

absl::StatusOr<std::optional<Offset>> Database::Open() {
  const auto describe = [&] { return program_->Adopt(machine_->DescribeDatabaseProgram()); };
  if (absl::Status known = Call("DescribeDatabaseProgram", describe, Reason::kInvalidArgument); !known.ok())
    return known;
  for (const absl::string_view folder : {kMadeFolder, kSendingFolder, kReceivedFolder}) {
    if (absl::Status made = MakeEmpty(storage::JoinPath(directory_, folder)); !made.ok()) return made;
  }
  if (absl::Status read = ReadNote(); !read.ok()) return read;
  // No checkpoint is fetched for a database that Resume may refuse.
  if (!CheckOwn().ok()) return std::nullopt;
  return note_.position.end;
}

absl::Status Database::CheckOwn() const {
  if (has_foreign_data_) {
    return RefuseDatabase(Reason::kRefused, "the database has data, but no note of quorate's");
  }
  if (note_.cluster == cluster_) return absl::OkStatus();
  return RefuseDatabase(Reason::kWrongCluster, "the database belongs to cluster ", note_.cluster.ToString(),
                        ", not to ", cluster_.ToString());
}

absl::StatusOr<StartingState> Database::Resume(const RecoveredStores& stores) {
  const raft::RecoveredState& state = stores.state;
  absl::Status status;
  if (existing_state_ && state.log.end.end == Offset(0)) {
    status = PrecedeLog(note_.position.epoch, note_.position.end == Offset(0) ? note_.history : HistoryId());
  } else if (!has_foreign_data_ || !state.snapshot.has_value() || stores.snapshot_kind != SnapshotKind::kWhole) {
    status = CheckOwn();
  }
  if (status.ok() && state.election.has_value()) status = SetHistory(state.election->standing.history);
  if (!status.ok()) return status;
  for (const LogPosition snapshot : stores.snapshots) NoteSnapshot(snapshot.end);
  return StartingState{stored(), note_.precedes_log};
}

absl::StatusOr<DatabaseNote> Database::SyncedNote() {
  if (!CheckOwn().ok() || !note_.has_records) return DatabaseNote();
  if (absl::Status synced = Sync(); !synced.ok()) return synced;
  return note_;
}

absl::Status Database::PrecedeLog(Epoch old_epoch, HistoryId backup) {
  DatabaseNote note{cluster_, backup, {old_epoch, Offset(0)}, /*has_records=*/true, /*precedes_log=*/true};
  note.versions = note_.versions;
  note.messages = note_.messages;
  note.is_unwritten = true;
  const absl::Status stored = Store(note, NoteEncoder(note).Finish());
  return stored.ok() ? Sync() : stored;
}

absl::StatusOr<StartingState> Database::ResumeFromBackup(const BackupInfo& backup, SnapshotFileReader& records,
                                                         const RecoveredStores& stores) {
  const HistoryId mark = raft::MarkOfBackup(backup.digest);
  const bool is_empty = !has_foreign_data_ && !note_.has_records;
  // A crash may have come between Install and PrecedeLog.
  const bool is_backup = note_.cluster == backup.cluster_id && note_.position == backup.position &&
                         !AreDifferent(note_.history, backup.history);
  absl::Status status;
  if (is_empty && backup.is_database) {
    status = Install(
        records, backup.position, [] {}, backup.cluster_id);
  } else if (is_empty) {
    note_.messages.clear();
    status = SessionTable().Load(records, records.head().session_records, /*versions=*/nullptr, &note_.messages);
    if (status.ok()) status = Call("LoadSnapshot", [&] { return machine_->LoadSnapshot(records, {}); });
    status.Update(records.status());
    note_.versions.host_version = backup.host_version;
  }
  if (!status.ok()) return status;
  if (is_empty || is_backup || note_.history == mark) {
    status = PrecedeLog(backup.position.epoch, mark);
  } else if (stores.state.log.end.end == Offset(0)) {
    status = MakeError(Reason::kRefused, Outcome::kNotApplied,
                       "this node is prepared from a backup, but its database has other data, which may be newer: move "
                       "the database away, or give up the restore by emptying the quorum directory");
  }
  if (!status.ok()) return status;
  absl::StatusOr<StartingState> state = Resume(stores);
  if (state.ok()) state->backup = backup.digest;
  return state;
}

// ---- The database and the log ----

// A recovered history continues its ancestors, and doesn't know them all. There, only CheckFits can tell.
absl::Status Database::SetHistory(HistoryId history) {
  history_ = history;
  const bool may_continue = raft::OriginOf(history) == raft::HistoryOrigin::kRecovered;
  return may_continue || !AreDifferent(stored_history(), history) ? absl::OkStatus()
                                                                  : OtherHistory(note_.history, history);
}

void Database::NoteVotersIn(const Batch& batch) {
  const auto sets = raft::VoterSetsIn(batch);
  if (sets.ok() && !sets->empty()) NoteVoters(sets->back().second.voters());
}

// Epochs never fall along a log.
absl::Status Database::CheckFits(Offset begin, LogPosition end, int64_t append_time_ms) const {
  const LogPosition own = stored();
  bool fits = end == own && (own.end == Offset(0) || append_time_ms == note_.append_time_ms);
  if (end.end < own.end) fits = end.epoch <= own.epoch;
  if (end.end > own.end) fits = begin >= own.end && end.epoch >= own.epoch;
  if (fits) return absl::OkStatus();
  return Misfit(absl::StrCat("another batch, of epoch ", end.epoch.value(), ", before offset ", end.end.value()));
}

absl::Status Database::Misfit(absl::string_view evidence) const {
  return RefuseDatabase(Reason::kCorruption, "the database ends at offset ", stored().end.value(), " in epoch ",
                        stored().epoch.value(), ", and the quorum's log has ", evidence,
                        ", so the database has records that the quorum lacks");
}

absl::Status Database::PrepareReplacement(const SnapshotHead& head) {
  const HistoryId history = raft::VoterSet(head.voters).notes().history;
  if (!AreDifferent(stored_history(), history)) return absl::OkStatus();
  if (raft::OriginOf(history) != raft::HistoryOrigin::kRecovered) return OtherHistory(note_.history, history);
  const absl::Status kept = SetAside();
  return kept.ok() ? kept
                   : RefuseDatabase(Reason::kStorage,
                                    "the database from before the recovery can't be set aside: ", kept.message());
}

absl::Status Database::SetAside() {
  const std::string name = absl::StrCat("before-recovery-", note_.history.ToString(), "-", stored().end.value());
  const std::string backup = storage::JoinPath(directory_, name);
  const std::string made = storage::JoinPath(storage::JoinPath(directory_, kMadeFolder), name);
  gate_->AwaitEnding().IgnoreError();  // of another checkpoint
  if (VerifyBackup(backup, files_).ok()) return files_->SyncDirectory(backup);
  absl::Status status = RemoveTree(files_, backup);
  if (status.ok()) status = MakeEmpty(made);
  const auto call = [&] {
    const auto ending = std::make_shared<Gate::Ending>(gate_, [](const absl::Status&) {});
    machine_->Checkpoint(made, [ending](absl::Status ended) { ending->End(std::move(ended)); });
    return absl::OkStatus();
  };
  if (status.ok()) status = Call("Checkpoint", call);
  if (status.ok()) status = gate_->AwaitEnding();
  if (!status.ok()) return status;
  BackupInfo info{cluster_, note_.history, stored(), clock_->WallNow(), /*is_database=*/true};
  info.host_version = note_.versions.host_version;
  info.migrations = note_.versions.migrations;
  BackupWriter writer(files_, clock_, backup, info, ReadCheckpoint(files_, made));
  absl::StatusOr<bool> complete = false;
  while (complete.ok() && !*complete) complete = writer.Step();
  if (complete.ok())
    log_sink_->Write(LogLevel::kWarning, "snapshot", absl::StrCat("event=database_set_aside backup=", backup));
  return complete.status();
}

std::vector<std::string> Database::TakeResults(Offset offset) {
  auto found = results_.extract(offset);
  return found.empty() ? std::vector<std::string>() : std::move(found.mapped());
}

void Database::NoteSnapshot(Offset end) {
  if (end > newest_snapshot_end_) results_begin_ = std::exchange(newest_snapshot_end_, end);
}

absl::Status Database::Store(const DatabaseNote& note, std::string bytes) {
  absl::Status stored = Call("Commit", [&] { return machine_->Commit(bytes); });
  if (!stored.ok()) return stored;
  note_ = note;
  note_bytes_ = bytes.size() - note.messages.size();
  has_foreign_data_ = false;
  results_.clear();
  return absl::OkStatus();
}

absl::Status Database::Commit(LogPosition position, int64_t append_time_ms, bool has_records,
                              const SessionTable& sessions) {
  DatabaseNote note{cluster_,           history_,       position,        has_records || note_.has_records,
                    note_.precedes_log, append_time_ms, has_sole_voter_, marks_};
  note.versions = versions_;
  note.is_unwritten = note.has_records && is_new_;
  note.messages = std::exchange(new_messages_, std::nullopt).value_or(note_.messages);
  if (note == note_ && !has_records) return absl::OkStatus();
  NoteEncoder encoder(note);
  sessions.ForEachResult(results_begin_,
                         [&](const Proposed& response) { encoder.AddResults(response.base_offset, response.results); });
  return Store(note, std::move(encoder).Finish());
}

absl::Status Database::Sync() {
  return Call("Sync", [&] { return machine_->Sync(); });
}

std::string Database::FindLackOfRoom(int32_t migration) {
  absl::Status fits;
  const absl::Status called =
      Call("CheckRoomForMigration", [&] { return fits = machine_->CheckRoomForMigration(migration); });
  return std::string((fits.message().empty() ? called : fits).message().substr(0, limits::kPeerTextBytesMax));
}

absl::Status Database::Migrate(LoggedMigration migration) {
  std::vector<std::string> warnings;
  migration.warnings = &warnings;
  program_->set_running_migration(migration.number);
  absl::Status status =
      Call(absl::StrCat("migration ", migration.number), [&] { return machine_->ApplyLoggedMigration(migration); });
  program_->set_running_migration(0);
  LogWarnings(absl::StrCat("event=migration_warning number=", migration.number), warnings);
  return status;
}

absl::Status Database::Probe() {
  absl::Status found;
  const absl::Status sound = Call("ProbeDatabaseFiles", [&] { return found = machine_->ProbeDatabaseFiles(); });
  return absl::IsDataLoss(found) ? MakeError(Reason::kCorruption, Outcome::kNotApplied, sound.message()) : sound;
}

// ---- Trials ----

absl::Status Database::AdoptKey(Offset offset, absl::string_view key) {
  return Call("ApplyLoggedKey", [&] { return machine_->ApplyLoggedKey(offset, key); });
}

absl::StatusOr<TrialResult> Database::Try(absl::Span<const CommittedRecord> records, const TrialLimits& limits) {
  absl::StatusOr<TrialResult> result;
  const auto blame_record = [](const std::exception* thrown) {
    return TrialResult{true, absl::UnknownError("the state machine " + ThrownText(thrown))};
  };
  const absl::Status called = Call("TryRecords", [&] {
    result = Caught([&] { return machine_->TryRecords(records, limits); }, blame_record);
    return result.status();
  });
  return called.ok() ? result : called;
}

absl::Status Database::UndoTrial() {
  return Call("UndoTrial", [&] { return machine_->UndoTrial(); });
}

uint64_t Database::MeasureRoom() {
  uint64_t room = UINT64_MAX;  // a disk that can't be measured limits nothing
  const auto measure = [&] {
    room = machine_->MeasureDatabaseRoom();
    return absl::OkStatus();
  };
  Call("MeasureDatabaseRoom", measure).IgnoreError();
  return room;
}

absl::StatusOr<uint64_t> Database::HashOfChanges(Offset begin, Offset end) {
  uint64_t hash = 0;
  const absl::Status called = Call("HashOfChanges", [&] {
    hash = machine_->HashOfChanges(begin, end);
    return absl::OkStatus();
  });
  if (!called.ok()) return called;
  return hash;
}

// ---- Checkpoints ----

void Database::Checkpoint(CheckpointDone done) {
  makes_checkpoint_ = true;
  done = [this, first = std::move(done)](auto files) mutable {
    makes_checkpoint_ = false;
    std::move(first)(std::move(files));
    for (Task& task : std::exchange(after_checkpoint_, {})) std::move(task)();
  };
  const std::string made = storage::JoinPath(directory_, kMadeFolder);
  // The name is new each time, because the application may still fill the directory of an earlier node in this process.
  const std::string directory =
      storage::JoinPath(made, absl::StrCat(absl::ToUnixNanos(clock_->WallNow()), "-", ++checkpoints_));
  const auto ending = std::make_shared<Gate::Ending>(
      gate_, [files = files_, directory, done = std::move(done)](absl::Status status) mutable {
        std::unique_ptr<CheckpointSource> source = ReadCheckpoint(files, directory);
        status.ok() ? std::move(done)(std::move(source)) : std::move(done)(std::move(status));
      });
  absl::Status status = files_->CreateDirectories(directory);
  // Somebody may have cleaned up since the start.
  if (status.ok()) status = files_->CreateDirectories(storage::JoinPath(directory_, kSendingFolder));
  const auto call = [&] {
    machine_->Checkpoint(directory, [ending](absl::Status ended) { ending->End(std::move(ended)); });
    return absl::OkStatus();
  };
  if (status.ok()) status = Call("Checkpoint", call, Reason::kUnspecified);
  if (!status.ok()) ending->End(std::move(status));
}

absl::Status Database::Install(SnapshotFileReader& records, LogPosition position, absl::FunctionRef<void()> progressed,
                               std::optional<ClusterId> origin) {
  std::string received = records.files_in_place();
  absl::Status status;
  std::optional<OwnedFolder> unpacked;
  if (received.empty()) {
    received = unpacked.emplace(files_, storage::JoinPath(directory_, kReceivedFolder)).path();
    status = MakeEmpty(received);
    if (status.ok()) status = WriteCheckpoint(files_, received, records, progressed);
    if (status.ok()) status = files_->SyncDirectory(directory_);
  }
  if (status.ok()) status = Call("Install", [&] { return machine_->Install(received); });
  if (status.ok()) status = ReadNote();
  if (!status.ok()) return status;
  if (note_.cluster != origin.value_or(cluster_) || note_.position != position) {
    return MakeError(Reason::kHalted, Outcome::kUnknown,
                     absl::StrCat("the checkpoint was made at offset ", position.end.value(),
                                  ", but the installed database is at offset ", note_.position.end.value(),
                                  ": Checkpoint must copy the state of the last Commit, with its note"));
  }
  log_sink_->Write(
      LogLevel::kInfo, "snapshot",
      absl::StrCat("event=checkpoint_installed end=", position.end.value(), " epoch=", position.epoch.value()));
  return absl::OkStatus();
}

}  // namespace quorate::quorum
