#include "quorum/log/directory_role.h"

#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/log_sinks.h"
#include "quorate/storage_adapters.h"
#include "quorate/system.h"
#include "quorum/snapshot_file.h"
#include "raft/control_records.h"
#include "storage/directory_marks.h"
#include "storage/file_snapshot_store.h"
#include "storage/layout.h"
#include "storage/refusal.h"

namespace quorate {
namespace {

absl::string_view MarkOfRole(DirectoryRole role) {
  return role == DirectoryRole::kMember ? storage::kMemberRoleName : storage::kClusterRoleName;
}

// Each metadata record begins with the byte 1, and the first of a cluster sets this feature (formats/records.md).
std::optional<DirectoryRole> RoleOfRecord(absl::string_view record) {
  if (!absl::StartsWith(record, "\x01")) return DirectoryRole::kMember;
  return absl::StrContains(record, "metadata.version") ? std::optional(DirectoryRole::kCluster) : std::nullopt;
}

std::optional<DirectoryRole> RoleOfSnapshot(FileSystem* files, const std::string& path, LogPosition id) {
  const std::optional<DirectoryIdentity> identity = ReadDirectoryIdentity(files, path).value_or(std::nullopt);
  storage::FileSnapshotStore store({files, path, FileStorageOptions().snapshot_sync_bytes, NullLogSink(), nullptr});
  absl::StatusOr<std::unique_ptr<SnapshotReader>> bytes = store.OpenReader(id);
  if (!identity.has_value() || !bytes.ok()) return std::nullopt;
  const auto file = quorum::SnapshotFileReader::Open(*std::move(bytes), id, identity->cluster_id, store.NameOf(id),
                                                     std::make_shared<std::atomic<bool>>(false));
  if (!file.ok()) return std::nullopt;
  if ((*file)->head().kind != quorum::SnapshotKind::kWhole || (*file)->head().session_records > 0)
    return DirectoryRole::kMember;
  const std::optional<absl::string_view> first = (*file)->Next().value_or(std::nullopt);
  return first.has_value() ? RoleOfRecord(*first) : std::nullopt;
}

// What can't be read proves nothing here. The start reports it, or repairs it.
std::optional<DirectoryRole> FindRole(FileSystem* files, const std::string& path) {
  for (const DirectoryRole role : {DirectoryRole::kMember, DirectoryRole::kCluster}) {
    if (storage::HasMark(files, path, MarkOfRole(role))) return role;
  }
  for (const Batch& batch : storage::PeekAtLog(files, path)) {
    if (raft::CarriesProposals(batch)) return DirectoryRole::kMember;
    if (batch.kind() != BatchKind::kData) continue;
    for (const absl::string_view record : batch.Records()) {
      if (const std::optional<DirectoryRole> role = RoleOfRecord(record)) return role;
    }
  }
  for (const std::string& name : files->List(path).value_or(std::vector<std::string>())) {
    if (name == storage::kRaftFolderName) return DirectoryRole::kCluster;
    if (name == quorum::kRestoreFolder) return DirectoryRole::kMember;
    const std::optional<LogPosition> snapshot = storage::ParseSnapshotName(name);
    if (const auto role = snapshot.has_value() ? RoleOfSnapshot(files, path, *snapshot) : std::nullopt) return role;
  }
  return std::nullopt;
}

}  // namespace

absl::Status CheckDirectoryRole(FileSystem* files, const std::string& path, DirectoryRole role) {
  if (files == nullptr) files = PosixFileSystem();
  if (path.empty() || storage::HasMark(files, path, MarkOfRole(role))) return absl::OkStatus();
  absl::string_view owner = role == DirectoryRole::kMember ? "a ClusterMember or a Node" : "a QuorumMember";
  if (storage::HasMark(files, path, "groups") && storage::HasMark(files, path, "log/meta.properties")) {
    owner = "a QuorumHost";
  } else if (FindRole(files, path).value_or(role) == role) {
    return absl::OkStatus();
  }
  return storage::Refuse(
      absl::StrCat(path, " belongs to ", owner, ": give each kind of member a directory of its own"));
}

void MarkDirectoryRole(FileSystem* files, const std::string& path, DirectoryRole role) {
  if (files == nullptr) files = PosixFileSystem();
  if (!path.empty()) storage::LeaveMark(files, path, MarkOfRole(role)).IgnoreError();
}

}  // namespace quorate
