#include "multiraft/groups/group_snapshots.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorum/admin/recovery/prepared_restore.h"

namespace quorate::multiraft {
namespace {

class GroupSnapshots final : public quorum::GroupSnapshotStore {
 public:
  GroupSnapshots(storage::SnapshotPlace place, std::string parent, StoreOwner owner)
      : files_(place.files),
        folder_(place.directory),
        parent_(std::move(parent)),
        owner_(owner),
        store_(std::move(place)) {}

  [[nodiscard]] std::optional<StoreOwner> owner() const override { return owner_; }
  [[nodiscard]] FileSystem* files() const override { return files_; }
  [[nodiscard]] const std::string& folder() const override { return folder_; }

  absl::StatusOr<Contents> Open() override {
    const absl::StatusOr<bool> exists = files_->Exists(folder_);
    if (!exists.ok()) return exists.status();
    exists_ = *exists;
    absl::StatusOr<Contents> contents = exists_ ? store_.Open() : Contents();
    // A process that was killed may have left a snapshot whose name is visible, but not yet durable.
    if (contents.ok() && !contents->snapshots.empty()) {
      if (absl::Status synced = files_->SyncDirectory(folder_); !synced.ok()) return synced;
    }
    return contents;
  }
  absl::StatusOr<std::unique_ptr<SnapshotWriter>> Create(LogPosition id) override {
    if (absl::Status made = MakeFolder(); !made.ok()) return made;
    return store_.Create(id);
  }
  absl::StatusOr<std::unique_ptr<SnapshotWriter>> Receive(const SnapshotInfo& expected) override {
    if (absl::Status made = MakeFolder(); !made.ok()) return made;
    return store_.Receive(expected);
  }
  absl::StatusOr<std::unique_ptr<SnapshotReader>> OpenReader(LogPosition id) override { return store_.OpenReader(id); }
  absl::Status Remove(LogPosition id) override { return exists_ ? store_.Remove(id) : absl::OkStatus(); }
  absl::Status RemovePartial() override { return store_.RemovePartial(); }
  [[nodiscard]] std::string NameOf(LogPosition id) const override { return store_.NameOf(id); }

 private:
  // A folder that exists may not be durable yet, so each life syncs its name once.
  absl::Status MakeFolder() {
    if (is_durable_) return absl::OkStatus();
    absl::Status made = files_->CreateDirectories(folder_);
    exists_ = exists_ || made.ok();
    if (made.ok()) made = files_->SyncDirectory(parent_);
    is_durable_ = made.ok();
    return made;
  }

  FileSystem* const files_;
  const std::string folder_;
  const std::string parent_;
  const StoreOwner owner_;
  storage::FileSnapshotStore store_;
  bool exists_ = false;
  bool is_durable_ = false;
};

}  // namespace

std::string FolderName(const ClusterId& group, const DirectoryId& directory) {
  return absl::StrCat(group.ToString(), ".", directory.ToString());
}

std::unique_ptr<SnapshotStore> NewGroupSnapshots(storage::SnapshotPlace place, std::string parent, StoreOwner owner) {
  return std::make_unique<GroupSnapshots>(std::move(place), std::move(parent), owner);
}

}  // namespace quorate::multiraft
