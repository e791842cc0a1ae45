#include "quorum/admin/recovery/prepared_restore.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/cluster_name.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorum/state/snapshots/backup_files.h"
#include "quorum/state/snapshots/checkpoint_stream.h"
#include "storage/file_snapshot_store.h"
#include "storage/layout.h"

namespace quorate {
namespace {

using quorum::kRestoreFolder;

template <typename... Parts>
absl::Status RefuseRestore(Reason reason, const Parts&... parts) {
  return MakeError(reason, Outcome::kNotApplied, absl::StrCat(parts...));
}

absl::Status CheckBackupsCluster(const BackupInfo& backup, ClusterId cluster) {
  if (backup.cluster_id == cluster) return absl::OkStatus();
  return RefuseRestore(Reason::kWrongCluster, "the backup belongs to another cluster: its id is ",
                       backup.cluster_id.ToString(), ", not ", cluster.ToString());
}

bool NamesSnapshot(const std::string& name) { return storage::ParseSnapshotName(name).has_value(); }

absl::Status CheckRestoreTarget(FileSystem* files, const std::string& path, const BackupInfo& backup) {
  const absl::StatusOr<std::vector<std::string>> names = files->List(path);
  if (!names.ok()) return absl::IsNotFound(names.status()) ? absl::OkStatus() : names.status();
  const absl::StatusOr<bool> holds_log = storage::HoldsLog(files, path);
  if (!holds_log.ok()) return holds_log.status();
  if (*holds_log || std::ranges::any_of(*names, NamesSnapshot)) {
    return RefuseRestore(Reason::kRefused, "a member has run on ", path,
                         ": stop it, and move the directory and its database away");
  }
  const auto identity = ReadDirectoryIdentity(files, path);
  if (!identity.ok()) return identity.status();
  if (identity->has_value()) return CheckBackupsCluster(backup, (*identity)->cluster_id);
  // Beside an earlier attempt, other files are those of an interrupted format.
  if (std::ranges::count(*names, kRestoreFolder) > 0) return absl::OkStatus();
  for (const std::string& name : *names) {
    if (name != "lost+found" && name != storage::kLockName) {
      return RefuseRestore(Reason::kRefused, path, " isn't empty, it has ", name,
                           ": name the member's empty storage.path");
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<BackupInfo> Restore(const std::string& backup, const RestoreOptions& options) {
  if (options.path.empty()) return RefuseRestore(Reason::kInvalidArgument, "the directory to restore into has no name");
  FileSystem* const files = options.files == nullptr ? PosixFileSystem() : options.files;
  absl::StatusOr<BackupInfo> info = VerifyBackup(backup, files);
  if (!info.ok()) return info;
  const absl::StatusOr<ClusterId> cluster =
      options.cluster_name.empty() ? info->cluster_id : ParseClusterId(options.cluster_name);
  absl::Status status = cluster.ok() ? CheckBackupsCluster(*info, *cluster) : cluster.status();
  if (status.ok()) status = CheckRestoreTarget(files, options.path, *info);
  if (status.ok()) status = files->CreateDirectories(options.path);
  if (!status.ok()) return status;
  const absl::StatusOr<std::unique_ptr<File>> lock = storage::LockDirectory(files, options.path, SystemClock());
  if (!lock.ok()) return lock.status();
  // A member may have run between the first check and the lock.
  if (status = CheckRestoreTarget(files, options.path, *info); !status.ok()) return status;
  const std::string copy = storage::JoinPath(options.path, kRestoreFolder);
  // An intact copy may be the last one, or even `backup` itself.
  if (const absl::StatusOr<BackupInfo> earlier = VerifyBackup(copy, files); earlier.ok()) {
    status = earlier->digest == info->digest
                 ? files->SyncDirectory(copy)
                 : RefuseRestore(Reason::kRefused, options.path, " is prepared from another backup: move it away");
  } else {
    status = quorum::CopyBackup(files, backup, *info, copy);
  }
  if (!status.ok()) return status;
  return info;
}

namespace quorum {

PreparedRestore::PreparedRestore(ClusterId cluster, const SnapshotStore* store, bool has_database)
    : cluster_(cluster), has_database_(has_database) {
  if (const auto* own = storage::FileSnapshotStore::Recognize(store)) {
    files_ = own->place().files;
    directory_ = own->place().directory;
  } else if (const auto* group = GroupSnapshotStore::Recognize(store)) {
    files_ = group->files();
    directory_ = group->folder();
    is_of_group_ = true;
  }
}

absl::Status PreparedRestore::Find() {
  if (files_ == nullptr) return absl::OkStatus();
  const absl::StatusOr<std::vector<std::string>> names = files_->List(directory_);
  if (is_of_group_ && absl::IsNotFound(names.status())) return absl::OkStatus();
  if (!names.ok()) return names.status();
  if (std::ranges::count(*names, kRestoreFolder) == 0) return absl::OkStatus();
  exists_ = true;
  const absl::StatusOr<BackupInfo> info = VerifyBackup(storage::JoinPath(directory_, kRestoreFolder), files_);
  const absl::Status usable = info.ok() && !is_of_group_ ? CheckBackupsCluster(*info, cluster_) : info.status();
  if (!usable.ok()) {
    if (std::ranges::any_of(*names, NamesSnapshot)) return absl::OkStatus();  // Discard was interrupted
    return RefuseRestore(ReasonOf(usable), "this node can't start from its restore. ", usable.message(),
                         ". Repeat the restore");
  }
  if (info->is_database && !has_database_) {
    return RefuseRestore(Reason::kInvalidArgument,
                         "the restored backup was made by a DiskStateMachine, and this node runs a plain StateMachine");
  }
  backup_ = *info;
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<SnapshotFileReader>> PreparedRestore::Open() const {
  return OpenBackup(files_, storage::JoinPath(directory_, kRestoreFolder), backup_);
}

// The removal is synced, because a folder that returned after a power loss would pass for a new restore.
void PreparedRestore::Discard() {
  if (!exists_ || !RemoveTree(files_, storage::JoinPath(directory_, kRestoreFolder)).ok()) return;
  exists_ = !files_->SyncDirectory(directory_).ok();
}

}  // namespace quorum

}  // namespace quorate
