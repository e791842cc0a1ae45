// File: quorum/state/snapshots/backup_files.h
//
// Writes and reads a backup's directory (docs/internals/formats/backup.md).
//
// All calls block. Each object is used by one thread at a time.
#ifndef QUORATE_QUORUM_STATE_SNAPSHOTS_BACKUP_FILES_H_
#define QUORATE_QUORUM_STATE_SNAPSHOTS_BACKUP_FILES_H_

#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "quorate/backup.h"
#include "quorate/environment.h"
#include "quorum/snapshot_file.h"

namespace quorate::quorum {

class BackupWriter {
 public:
  // The writer fills in the size and the digest of `info`. The source begins with `message_records` of a MessageState.
  BackupWriter(FileSystem* files, Clock* clock, std::string directory, const BackupInfo& info,
               std::unique_ptr<SnapshotSource> source, uint64_t message_records = 0);
  ~BackupWriter();  // removes the state of a backup that isn't complete

  // Writes or verifies about a megabyte, or less if the source is slow. Returns true once the backup is complete. No
  // call follows that, or an error.
  absl::StatusOr<bool> Step();
  [[nodiscard]] const BackupInfo& info() const { return info_; }
  [[nodiscard]] const std::string& directory() const { return directory_; }

 private:
  absl::Status Begin();
  absl::Status WriteSome();
  absl::Status VerifySome();

  FileSystem* const files_;
  Clock* const clock_;
  const std::string directory_;
  BackupInfo info_;
  std::unique_ptr<SnapshotSource> source_;
  const uint64_t message_records_;
  std::unique_ptr<SnapshotFileWriter> out_;
  std::unique_ptr<SnapshotFileReader> in_;
  bool is_complete_ = false;
};

// The state machine's records of a backup. `info` is from VerifyBackup.
absl::StatusOr<std::unique_ptr<SnapshotFileReader>> OpenBackup(FileSystem* files, const std::string& directory,
                                                               const BackupInfo& info);
// Replaces what `to` holds. After a crash, `to` is a whole backup or none.
absl::Status CopyBackup(FileSystem* files, const std::string& from, const BackupInfo& info, const std::string& to);

// Appends the line with the checksum.
std::string SealedManifest(absl::string_view lines);

// A backup travels between machines in parts. `position` counts the bytes of its state.
struct BackupPart {
  std::string state = {};
  std::optional<std::string> manifest = {};  // in the last part
};
absl::StatusOr<BackupPart> ReadBackupPart(FileSystem* files, const std::string& directory, uint64_t position);
// The first part creates `directory`. A part may be repeated. Call VerifyBackup after the last one.
absl::Status WriteBackupPart(FileSystem* files, const std::string& directory, uint64_t position,
                             const BackupPart& part);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_SNAPSHOTS_BACKUP_FILES_H_
