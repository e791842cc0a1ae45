// The functions of quorate/node_backup.h. docs/internals/formats/backup.md has the layout.
#include "quorate/node_backup.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/crc32c.h"
#include "quorate/metadata_directory.h"
#include "quorate/status.h"
#include "quorate/storage_adapters.h"
#include "quorate/system.h"
#include "quorum/state/snapshots/backup_files.h"
#include "storage/directory_hold.h"
#include "storage/directory_marks.h"
#include "storage/layout.h"

namespace quorate {
namespace {
namespace node_backup {

using storage::JoinPath;

constexpr absl::string_view kIndexName = "node-index";
constexpr absl::string_view kFolderName = "directories";
constexpr absl::string_view kFormatLine = "quorate node backup 1";
constexpr uint64_t kIndexBytesMax = 1u << 30;
constexpr size_t kBlockBytes = 1u << 20;
constexpr int kDepthMax = 8;  // a symbolic link may lead in a circle

// A file or a folder of the node's directory number `root`.
struct Entry {
  size_t root = 0;
  std::string path = {};
  bool is_folder = false;
  uint64_t bytes = 0;
  uint32_t crc = 0;
};

struct Index {
  NodeBackupInfo info;
  size_t metadata_root = 0;
  std::vector<Entry> entries;  // a folder precedes its contents
};

template <typename... Parts>
absl::Status Refuse(const Parts&... parts) {
  return MakeError(Reason::kRefused, Outcome::kNotApplied, absl::StrCat(parts...));
}

template <typename... Parts>
absl::Status Unusable(const std::string& backup, const Parts&... parts) {
  return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                   absl::StrCat("the backup ", backup, " can't be used: ", parts...));
}

absl::StatusOr<std::vector<std::string>> RootsOfNode(const NodeOptions& options, FileSystem* files) {
  std::vector<std::string> named = {options.metadata_dir()};
  if (options.is_broker) named.insert(named.end(), options.log_dirs.begin(), options.log_dirs.end());
  std::vector<std::string> roots;
  for (const std::string& path : named) {
    const absl::StatusOr<std::string> place = files->AbsolutePath(path);
    if (!place.ok()) return place.status();
    if (std::ranges::count(roots, *place) == 0) roots.push_back(*place);
  }
  return roots;
}

std::vector<std::string> RootsOfBackup(const std::string& backup, int32_t count) {
  std::vector<std::string> roots;
  for (int32_t i = 0; i < count; ++i) roots.push_back(JoinPath(JoinPath(backup, kFolderName), absl::StrCat(i)));
  return roots;
}

bool IsIgnored(const std::string& name) {
  return name == storage::kLockName || name == "lost+found" || absl::EndsWith(name, storage::kTemporarySuffix);
}

absl::Status CheckEmpty(FileSystem* files, const std::string& path, absl::string_view remedy) {
  const absl::StatusOr<std::vector<std::string>> names = files->List(path);
  if (!names.ok()) return absl::IsNotFound(names.status()) ? absl::OkStatus() : names.status();
  return std::ranges::all_of(*names, IsIgnored) ? absl::OkStatus() : Refuse(path, " isn't empty: ", remedy);
}

absl::StatusOr<std::vector<Entry>> ListEntries(FileSystem* files, const std::vector<std::string>& roots) {
  std::vector<Entry> entries;
  for (size_t root = 0; root < roots.size(); ++root) {
    for (std::vector<std::string> folders = {""}; !folders.empty();) {
      const std::string folder = std::move(folders.back());
      folders.pop_back();
      if (std::ranges::count(folder, '/') > kDepthMax) return Refuse(roots[root], " has too many nested folders");
      const absl::StatusOr<std::vector<std::string>> names = files->List(JoinPath(roots[root], folder));
      if (!names.ok()) return names.status();
      for (const std::string& name : *names) {
        const std::string path = JoinPath(roots[root], folder + name);
        if (IsIgnored(name) || std::ranges::count(roots, path) > 0) continue;
        const absl::StatusOr<bool> is_folder = files->IsDirectory(path);
        if (!is_folder.ok()) return is_folder.status();
        entries.push_back({root, folder + name, *is_folder});
        if (*is_folder) folders.push_back(absl::StrCat(folder, name, "/"));
      }
    }
  }
  return entries;
}

// Sets the size and the checksum in `entry`. `copy` may be null. A journal is mostly zeros, which a backup leaves as
// holes. A node needs them allocated, so that a full disk can't fail its writes.
absl::Status ReadThrough(FileSystem* files, const std::string& path, File* copy, bool leaves_holes, Entry* entry) {
  const absl::StatusOr<std::unique_ptr<File>> file = files->Open(path, OpenMode::kRead);
  if (!file.ok()) return file.status();
  entry->bytes = entry->crc = 0;
  for (std::string block;; entry->bytes += block.size()) {
    if (absl::Status read = (*file)->ReadAt(entry->bytes, kBlockBytes, &block); !read.ok()) return read;
    if (block.empty()) return absl::OkStatus();
    entry->crc = ExtendCrc32c(entry->crc, block);
    if (copy == nullptr || (leaves_holes && block.find_first_not_of('\0') == std::string::npos)) continue;
    if (absl::Status written = copy->WriteAt(entry->bytes, {block}); !written.ok()) return written;
  }
}

// Some of a node's files have secrets, so only their owner may read the copies.
absl::Status CopyEntry(FileSystem* files, const std::string& from, const std::string& to, bool leaves_holes,
                       Entry* entry) {
  if (entry->is_folder) return files->CreateDirectories(JoinPath(to, entry->path));
  const absl::StatusOr<std::unique_ptr<File>> copy = files->CreatePrivate(JoinPath(to, entry->path));
  if (!copy.ok()) return copy.status();
  absl::Status status = ReadThrough(files, JoinPath(from, entry->path), copy->get(), leaves_holes, entry);
  if (status.ok()) status = (*copy)->Truncate(entry->bytes);
  return status.ok() ? (*copy)->Sync() : status;
}

absl::Status SyncFolders(FileSystem* files, const std::vector<std::string>& roots, const std::vector<Entry>& entries) {
  absl::Status status;
  for (const Entry& entry : entries) {
    if (status.ok() && entry.is_folder) status = files->SyncDirectory(JoinPath(roots[entry.root], entry.path));
  }
  for (const std::string& root : roots) {
    if (status.ok()) status = files->SyncDirectory(root);
  }
  return status;
}

std::string EncodeIndex(const Index& index) {
  const NodeBackupInfo& info = index.info;
  std::string lines = absl::StrCat(kFormatLine, "\n", info.cluster_id.ToString(), " ", info.node.value(), " ",
                                   absl::ToUnixMillis(info.created), " ", info.directories, " ", index.metadata_root);
  for (const Entry& entry : index.entries) {
    absl::StrAppend(&lines, "\n", entry.is_folder ? "d " : "f ", entry.root, " ", entry.bytes, " ", entry.crc, " ",
                    absl::CEscape(entry.path));
  }
  return quorum::SealedManifest(lines + "\n");
}

// A path that leads out of its directory would let a backup overwrite any file.
bool ParseEntry(absl::string_view line, size_t roots, Entry* entry) {
  const std::vector<absl::string_view> fields = absl::StrSplit(line, absl::MaxSplits(' ', 4));
  if (fields.size() != 5 || !absl::SimpleAtoi(fields[1], &entry->root) || !absl::SimpleAtoi(fields[2], &entry->bytes) ||
      !absl::SimpleAtoi(fields[3], &entry->crc) || !absl::CUnescape(fields[4], &entry->path)) {
    return false;
  }
  entry->is_folder = fields[0] == "d";
  const std::vector<absl::string_view> names = absl::StrSplit(entry->path, '/');
  return entry->root < roots && std::ranges::none_of(names, [](absl::string_view name) {
           return name.empty() || name == ".." || absl::StrContains(name, '\0');
         });
}

std::optional<Index> ParseIndex(absl::string_view text) {
  constexpr int32_t kDirectoriesMax = 10'000;
  const std::vector<absl::string_view> lines = absl::StrSplit(text, '\n', absl::SkipEmpty());
  if (lines.size() < 3) return std::nullopt;
  const std::vector<absl::string_view> head = absl::StrSplit(lines[1], ' ');
  Index index;
  int32_t node = 0;
  int64_t created = 0;
  if (head.size() != 5 || !ClusterId::Parse(head[0]).ok() || !absl::SimpleAtoi(head[1], &node) ||
      !absl::SimpleAtoi(head[2], &created) || !absl::SimpleAtoi(head[3], &index.info.directories) ||
      !absl::SimpleAtoi(head[4], &index.metadata_root) || index.info.directories > kDirectoriesMax ||
      std::cmp_greater_equal(index.metadata_root, index.info.directories)) {
    return std::nullopt;
  }
  index.info = {*ClusterId::Parse(head[0]), NodeId(node), absl::FromUnixMillis(created), index.info.directories};
  for (size_t i = 2; i + 1 < lines.size(); ++i) {
    Entry& entry = index.entries.emplace_back();
    if (!ParseEntry(lines[i], static_cast<size_t>(index.info.directories), &entry)) return std::nullopt;
    index.info.bytes += entry.bytes;
  }
  // That covers the first line and the checksum.
  return EncodeIndex(index) == text ? std::optional(std::move(index)) : std::nullopt;
}

absl::StatusOr<Index> Verify(FileSystem* files, const std::string& backup) {
  const absl::StatusOr<std::string> text =
      storage::ReadFileIfPresent(files, JoinPath(backup, kIndexName), kIndexBytesMax);
  if (!text.ok()) return text.status();
  if (text->empty()) return Unusable(backup, "it has no index, so it was interrupted");
  std::optional<Index> index = ParseIndex(*text);
  if (!index.has_value()) return Unusable(backup, "its index is damaged, or of a later release");
  const std::vector<std::string> roots = RootsOfBackup(backup, index->info.directories);
  for (const Entry& entry : index->entries) {
    if (entry.is_folder) continue;
    const std::string path = JoinPath(roots[entry.root], entry.path);
    if (!files->Exists(path).value_or(true)) return Unusable(backup, path, " is missing");
    Entry found;
    if (absl::Status read = ReadThrough(files, path, nullptr, false, &found); !read.ok()) return read;
    if (found.bytes != entry.bytes || found.crc != entry.crc) return Unusable(backup, path, " is damaged or truncated");
  }
  return *std::move(index);
}

absl::StatusOr<std::vector<std::unique_ptr<File>>> LockAll(FileSystem* files, const std::vector<std::string>& roots) {
  std::vector<std::unique_ptr<File>> locks;
  for (const std::string& root : roots) {
    absl::StatusOr<std::unique_ptr<File>> lock = storage::LockDirectory(files, root, SystemClock());
    if (!lock.ok()) return lock.status();
    locks.push_back(*std::move(lock));
  }
  return locks;
}

// All of the index but its entries.
absl::StatusOr<Index> DescribeNode(const NodeOptions& options, FileSystem* files,
                                   const std::vector<std::string>& roots) {
  Index index;
  for (const std::string& root : roots) {
    const absl::StatusOr<std::optional<DirectoryIdentity>> identity = ReadDirectoryIdentity(files, root);
    if (!identity.ok()) return identity.status();
    if (!identity->has_value()) return Refuse(root, " is missing or isn't formatted: mount its disk");
    if ((*identity)->node_id != options.id)
      return Refuse(root, " belongs to node ", (*identity)->node_id.value(), ", but node.id is ", options.id.value());
    index.info = {(*identity)->cluster_id, options.id, SystemClock()->WallNow(), static_cast<int32_t>(roots.size())};
  }
  absl::StatusOr<std::string> metadata = FindMetadataDirectory(options, files);
  if (metadata.ok()) metadata = files->AbsolutePath(*metadata);
  if (!metadata.ok()) return metadata.status();
  index.metadata_root = static_cast<size_t>(std::ranges::find(roots, *metadata) - roots.begin());
  if (index.metadata_root == roots.size()) return Refuse("set metadata.log.dir to ", *metadata, ", which has the log");
  return index;
}

absl::Status Write(FileSystem* files, const std::vector<std::string>& roots, const std::string& backup, Index index) {
  const std::vector<std::string> copies = RootsOfBackup(backup, index.info.directories);
  absl::Status status = storage::CreateDirectoryDurably(files, backup);
  if (status.ok()) status = storage::CreateDirectoryDurably(files, JoinPath(backup, kFolderName));
  for (const std::string& copy : copies) {
    if (status.ok()) status = storage::CreateDirectoryDurably(files, copy);
  }
  for (Entry& entry : index.entries) {
    if (status.ok()) status = CopyEntry(files, roots[entry.root], copies[entry.root], /*leaves_holes=*/true, &entry);
  }
  if (status.ok()) status = SyncFolders(files, copies, index.entries);
  return status.ok() ? storage::ReplaceFile(files, backup, kIndexName, EncodeIndex(index)) : status;
}

// The mark comes first and the identities last, so that no interrupted copy can start.
absl::Status Unpack(FileSystem* files, const std::string& backup, const std::vector<std::string>& roots, Index index) {
  const std::vector<std::string> copies = RootsOfBackup(backup, index.info.directories);
  absl::Status status = storage::LeaveMark(files, roots[index.metadata_root], storage::kAcceptLossName);
  for (const bool is_last : {false, true}) {
    for (Entry& entry : index.entries) {
      if (!status.ok() || entry.path == storage::kAcceptLossName) continue;
      if ((entry.path == storage::kMetaPropertiesName) != is_last) continue;
      const uint32_t crc = entry.crc;
      status = CopyEntry(files, copies[entry.root], roots[entry.root], /*leaves_holes=*/false, &entry);
      if (status.ok() && entry.crc != crc) status = Unusable(backup, entry.path, " has changed during the restore");
    }
    if (status.ok()) status = SyncFolders(files, roots, index.entries);
  }
  return status;
}

}  // namespace node_backup
}  // namespace

bool IsNodeBackup(const std::string& backup, FileSystem* files) {
  return storage::HasMark(files == nullptr ? PosixFileSystem() : files, backup, node_backup::kFolderName);
}

absl::StatusOr<NodeBackupInfo> BackUpNode(const NodeOptions& options, const std::string& backup, FileSystem* files) {
  if (files == nullptr) files = PosixFileSystem();
  const absl::StatusOr<std::vector<std::string>> roots = node_backup::RootsOfNode(options, files);
  if (!roots.ok()) return roots.status();
  const absl::StatusOr<std::string> place = files->AbsolutePath(backup);
  if (!place.ok()) return place.status();
  for (const std::string& root : *roots) {
    if (absl::StartsWith(*place, root + "/"))
      return node_backup::Refuse(backup, " lies in the node's directory ", root);
  }
  if (absl::Status empty = node_backup::CheckEmpty(files, backup, "give each backup a new directory"); !empty.ok())
    return empty;
  absl::StatusOr<node_backup::Index> index = node_backup::DescribeNode(options, files, *roots);
  if (!index.ok()) return index.status();
  const auto locks = node_backup::LockAll(files, *roots);
  if (!locks.ok()) return locks.status();
  absl::StatusOr<std::vector<node_backup::Entry>> entries = node_backup::ListEntries(files, *roots);
  if (!entries.ok()) return entries.status();
  index->entries = *std::move(entries);
  if (absl::Status written = node_backup::Write(files, *roots, backup, *std::move(index)); !written.ok())
    return written;
  return VerifyNodeBackup(backup, files);
}

absl::StatusOr<NodeBackupInfo> VerifyNodeBackup(const std::string& backup, FileSystem* files) {
  const auto index = node_backup::Verify(files == nullptr ? PosixFileSystem() : files, backup);
  if (!index.ok()) return index.status();
  return index->info;
}

absl::StatusOr<NodeBackupInfo> RestoreNode(const std::string& backup, const NodeOptions& options, FileSystem* files) {
  if (files == nullptr) files = PosixFileSystem();
  const absl::StatusOr<node_backup::Index> index = node_backup::Verify(files, backup);
  if (!index.ok()) return index.status();
  const absl::StatusOr<std::vector<std::string>> roots = node_backup::RootsOfNode(options, files);
  if (!roots.ok()) return roots.status();
  if (index->info.node != options.id)
    return node_backup::Refuse("the backup is of node ", index->info.node.value(), ", but node.id is ",
                               options.id.value());
  if (std::ssize(*roots) != index->info.directories) {
    return node_backup::Refuse("the backup has ", index->info.directories,
                               " directories, but log.dirs and metadata.log.dir name ", roots->size());
  }
  absl::Status status;
  for (const std::string& root : *roots)
    status.Update(node_backup::CheckEmpty(files, root, "stop the node, and move the directory's contents away"));
  for (const std::string& root : *roots) {
    if (status.ok()) status = storage::CreateDirectoryDurably(files, root);
  }
  if (!status.ok()) return status;
  const auto locks = node_backup::LockAll(files, *roots);
  if (!locks.ok()) return locks.status();
  if (status = node_backup::Unpack(files, backup, *roots, *index); !status.ok()) return status;
  return index->info;
}

}  // namespace quorate
