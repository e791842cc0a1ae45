// File: broker/quorum_admin/outgoing_backup.h
//
// The one backup that a member or a host keeps while a command fetches it. It lies in the process's own directory, so
// that no caller chooses a path on that machine.
//
// Use it only on its executor, where it blocks on the disk.
#ifndef QUORATE_BROKER_QUORUM_ADMIN_OUTGOING_BACKUP_H_
#define QUORATE_BROKER_QUORUM_ADMIN_OUTGOING_BACKUP_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "base/stoppable_executor.h"
#include "quorum/state/snapshots/backup_files.h"

namespace quorate::commands {

class OutgoingBackup {
 public:
  using Taken = absl::AnyInvocable<void(absl::StatusOr<BackupInfo>) &&>;
  using Take = absl::FunctionRef<void(const std::string& folder, Taken done)>;

  // Stop the executor before this object ends.
  OutgoingBackup(FileSystem* files, const std::string& directory, std::shared_ptr<StoppableExecutor> executor);

  // Returns the backup's number.
  absl::StatusOr<uint64_t> Begin(Take take);
  // nullopt while the backup is being taken. It is removed after its last part.
  absl::StatusOr<std::optional<quorum::BackupPart>> Read(uint64_t number, uint64_t position);
  // Also for what a former process has left.
  void Remove();

 private:
  void RemoveIfAbandoned(uint64_t number);

  FileSystem* const files_;
  const std::string folder_;
  const std::shared_ptr<StoppableExecutor> executor_;
  uint64_t number_ = 0;
  bool exists_ = false;
  std::optional<absl::Status> result_;  // unset while it is being taken
  Instant asked_at_;
};

}  // namespace quorate::commands

#endif  // QUORATE_BROKER_QUORUM_ADMIN_OUTGOING_BACKUP_H_
