// File: quorum/admin/recovery/backup_taker.h
//
// Runs a node's backups, one at a time, on a thread that the first one makes. The target may be a slow disk, which must
// not hold up the node's snapshots.
//
// Thread-safe.
#ifndef QUORATE_QUORUM_ADMIN_RECOVERY_BACKUP_TAKER_H_
#define QUORATE_QUORUM_ADMIN_RECOVERY_BACKUP_TAKER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "quorum/state/commit_sink.h"
#include "quorum/state/snapshots/backup_files.h"

namespace quorate::quorum {

class BackupTaker {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<BackupInfo>) &&>;

  BackupTaker(const QuorumOptions& options, const QuorumDependencies& dependencies);

  // Returns the backup's number for Write, or nullopt after `done` got a refusal.
  std::optional<uint64_t> Begin(const std::string& directory, absl::Duration timeout, Done done);
  void Write(uint64_t number, HistoryId history, absl::StatusOr<CapturedState> captured, bool is_confirmed = false);
  // Fails the running backup and all later ones, and ends the thread.
  void Stop();

 private:
  absl::Status Admit(const std::string& directory, absl::Duration timeout) QUORATE_REQUIRES(mutex_);
  absl::Status CheckRoomIn(const std::string& directory) const;
  void Continue(uint64_t number, std::unique_ptr<BackupWriter> writer);
  void End(uint64_t number, absl::StatusOr<BackupInfo> result);

  const ClusterId cluster_;
  const std::optional<uint64_t> reserve_bytes_;
  const std::string log_place_;
  FileSystem* const files_;
  Clock* const clock_;
  ExecutorFactory* const executors_;
  const std::shared_ptr<LogSink> log_sink_;

  Mutex mutex_;
  bool is_stopped_ QUORATE_GUARDED_BY(mutex_) = false;
  uint64_t number_ QUORATE_GUARDED_BY(mutex_) = 0;
  std::string directory_ QUORATE_GUARDED_BY(mutex_);
  Done done_ QUORATE_GUARDED_BY(mutex_);  // null while no backup runs
  Executor::TimerId deadline_ QUORATE_GUARDED_BY(mutex_) = Executor::kNoTimer;
  std::unique_ptr<Executor> thread_ QUORATE_GUARDED_BY(mutex_);
};

// Whether the node's backup waits for a comparison of the replicas, and so writes nothing yet. Doesn't block.
bool BackupAwaitsComparison(const QuorumNode& node);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_RECOVERY_BACKUP_TAKER_H_
