#include "quorum/admin/recovery/backup_taker.h"

#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/threads.h"
#include "quorate/system.h"
#include "quorum/context/disk_room.h"

namespace quorate::quorum {

BackupTaker::BackupTaker(const QuorumOptions& options, const QuorumDependencies& dependencies)
    : cluster_(options.cluster_id),
      reserve_bytes_(options.disk_reserve_bytes),
      log_place_(dependencies.log->place()),
      files_(dependencies.files == nullptr ? PosixFileSystem() : dependencies.files),
      clock_(dependencies.clock),
      executors_(dependencies.executors),
      log_sink_(dependencies.log_sink) {}

absl::Status BackupTaker::Admit(const std::string& directory, absl::Duration timeout) {
  if (directory.empty() || timeout <= absl::ZeroDuration() || timeout == absl::InfiniteDuration()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "a backup needs a directory, and a positive, finite timeout");
  }
  if (is_stopped_) return MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this node was shut down");
  if (done_)
    return MakeError(Reason::kInUse, Outcome::kNotApplied,
                     absl::StrCat("this node is still writing the backup ", directory_));
  try {
    if (thread_ == nullptr) thread_ = executors_->MakeSerial("quorate-backup");
  } catch (const std::system_error& error) {
    return NoThreadError(error);
  }
  return absl::OkStatus();
}

std::optional<uint64_t> BackupTaker::Begin(const std::string& directory, absl::Duration timeout, Done done) {
  absl::Status refusal;
  {
    const MutexLock lock(mutex_);
    refusal = Admit(directory, timeout);
    if (refusal.ok()) {
      directory_ = directory;
      done_.swap(done);
      deadline_ = thread_->PostAt(clock_->Now() + timeout, [this, number = ++number_] {
        End(number,
            MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown, "the backup wasn't complete within its timeout"));
      });
      return number_;
    }
  }
  std::move(done)(refusal);
  return std::nullopt;
}

void BackupTaker::Write(uint64_t number, HistoryId history, absl::StatusOr<CapturedState> captured, bool is_confirmed) {
  if (!captured.ok()) return End(number, captured.status());
  if (captured->source == nullptr) {
    return End(number, MakeError(Reason::kRefused, Outcome::kNotApplied,
                                 "a backup needs a state machine with CaptureSnapshot, or a DiskStateMachine"));
  }
  // No session outlives a restore. These records come from memory.
  for (uint64_t i = 0; i < captured->session_records - captured->message_records; ++i)
    captured->source->Next().IgnoreError();
  std::string directory;
  {
    const MutexLock lock(mutex_);
    directory = directory_;
  }
  BackupInfo info{cluster_, history, captured->position, clock_->WallNow(),
                  captured->kind == SnapshotKind::kCheckpoint};
  info.host_version = captured->versions.host_version;
  info.migrations = captured->versions.migrations;
  info.is_confirmed = is_confirmed;
  Continue(number, std::make_unique<BackupWriter>(files_, clock_, directory, info, std::move(captured->source),
                                                  captured->message_records));
}

// On the log's disk, a backup gives way when a checkpoint does, and so before proposals do (M-101).
absl::Status BackupTaker::CheckRoomIn(const std::string& directory) const {
  const absl::StatusOr<PathInfo> target = files_->Describe(directory), log = files_->Describe(log_place_);
  if (!target.ok() || !log.ok() || target->device != log->device) return absl::OkStatus();
  DiskRoom room;
  room.Measured(files_->FreeBytes(directory).value_or(UINT64_MAX), ReserveOn(files_, directory, reserve_bytes_), 0);
  if (!room.refuses_checkpoints()) return absl::OkStatus();
  return MakeError(Reason::kDiskFull, Outcome::kNotApplied,
                   absl::StrCat("the backup has no room: ", room.Text(), ". Write it to another disk"));
}

void BackupTaker::Continue(uint64_t number, std::unique_ptr<BackupWriter> writer) {
  const MutexLock lock(mutex_);
  if (is_stopped_ || number != number_ || !done_) return;
  thread_->Post([this, number, writer = std::move(writer)]() mutable {
    absl::StatusOr<bool> complete = writer->Step();
    if (complete.ok() && !*complete) {
      const absl::Status fits = CheckRoomIn(writer->directory());
      if (fits.ok()) return Continue(number, std::move(writer));
      complete = fits;
    }
    const BackupInfo info = writer->info();
    writer.reset();  // cleans up before the caller tries again
    complete.ok() ? End(number, info) : End(number, complete.status());
  });
}

void BackupTaker::End(uint64_t number, absl::StatusOr<BackupInfo> result) {
  Done done;
  {
    const MutexLock lock(mutex_);
    if (number != number_ || !done_) return;
    done.swap(done_);
    if (thread_ != nullptr) thread_->Cancel(deadline_);
  }
  log_sink_->Write(result.ok() ? LogLevel::kInfo : LogLevel::kWarning, "snapshot",
                   result.ok()
                       ? absl::StrCat("event=backup_taken end=", result->position.end.value(), " bytes=", result->bytes,
                                      " confirmed=", result->is_confirmed ? "true" : "false")
                       : absl::StrCat("event=backup_failed cause=\"", result.status().message(), "\""));
  std::move(done)(std::move(result));
}

void BackupTaker::Stop() {
  std::unique_ptr<Executor> thread;
  uint64_t number = 0;
  {
    const MutexLock lock(mutex_);
    is_stopped_ = true;
    thread.swap(thread_);
    number = number_;
  }
  thread.reset();
  End(number, MakeError(Reason::kShuttingDown, Outcome::kUnknown, "this node was shut down during the backup"));
}

}  // namespace quorate::quorum
