// File: quorum/admin/recovery/prepared_restore.h
//
// The copy of a backup that Restore leaves in a data directory. It stands in for the member's first snapshot, and is
// removed once that snapshot is durable (docs/internals/restore.md).
//
// Find runs first, while the node starts. Discard runs on the apply thread. All calls block.
#ifndef QUORATE_QUORUM_ADMIN_RECOVERY_PREPARED_RESTORE_H_
#define QUORATE_QUORUM_ADMIN_RECOVERY_PREPARED_RESTORE_H_

#include <memory>
#include <string>

#include "base/recognizable.h"
#include "quorate/backup.h"
#include "quorum/log/directory_role.h"
#include "quorum/snapshot_file.h"

namespace quorate::quorum {

// The snapshot store of a host's group. Its backup comes from another group, because a restored topic has a new id.
class GroupSnapshotStore : public Recognizable<GroupSnapshotStore, SnapshotStore> {
 public:
  [[nodiscard]] virtual FileSystem* files() const = 0;
  [[nodiscard]] virtual const std::string& folder() const = 0;  // may not exist
};

class PreparedRestore {
 public:
  // Only the snapshot store of a DataDirectory or a group can have one. `store` may be null.
  PreparedRestore(ClusterId cluster, const SnapshotStore* store, bool has_database);

  // Fails if the copy is needed, and this node can't use it.
  absl::Status Find();
  // Null unless the start has found a usable copy.
  [[nodiscard]] const BackupInfo* backup() const { return backup_.digest == 0 ? nullptr : &backup_; }
  [[nodiscard]] absl::StatusOr<std::unique_ptr<SnapshotFileReader>> Open() const;
  void Discard();
  // The snapshots' folder. `files` is null for an application's own store.
  [[nodiscard]] FileSystem* files() const { return files_; }
  [[nodiscard]] const std::string& directory() const { return directory_; }

 private:
  const ClusterId cluster_;
  const bool has_database_;
  FileSystem* files_ = nullptr;
  std::string directory_;
  bool is_of_group_ = false;
  bool exists_ = false;
  BackupInfo backup_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_RECOVERY_PREPARED_RESTORE_H_
