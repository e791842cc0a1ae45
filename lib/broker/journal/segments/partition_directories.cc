#include "broker/journal/segments/partition_directories.h"

#include <algorithm>
#include <cerrno>
#include <memory>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/file_errors.h"
#include "base/hard_links.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"

namespace quorate::journal {
namespace {

constexpr size_t kMetadataBytesMax = 1024;
constexpr absl::string_view kTopicIdKey = "topic_id: ";

// Returns whether the file `name` belongs to the partition. `log` is the partition's entry in the catalog (the manifest
// of all segments).
bool IsNamed(const PartitionLog& log, const std::string& name) {
  if (name == kPartitionMetadataName) return true;
  // A running compaction or repair is still writing this file.
  if (log.pass != 0 && absl::EndsWith(name, absl::StrCat(".", log.pass, ".cleaned"))) return true;
  // The DirectWriter may overwrite this file at its next roll (spare_segments.h).
  if (log.direct && absl::EndsWith(name, kSpareSuffix)) return true;
  for (absl::string_view suffix : {kLogSuffix, kIndexSuffix, kTimeIndexSuffix}) {
    const std::optional<Offset> base = ParseOffsetFileName(name, suffix);
    if (!base.has_value()) continue;
    // With `log.direct`, another thread (the DirectWriter) appends to the partition and may roll a segment at any time.
    // Keep such new segments, although the catalog doesn't list them yet.
    if (log.direct && (log.segments.empty() || *base > log.segments.back().base)) return true;
    return std::any_of(log.segments.begin(), log.segments.end(),
                       [&](const LogSegment& segment) { return segment.base == *base; });
  }
  const std::optional<Offset> snapshot_offset = ParseOffsetFileName(name, kProducerSnapshotSuffix);
  return snapshot_offset.has_value() &&
         std::any_of(log.snapshots.begin(), log.snapshots.end(),
                     [&](const ProducerSnapshot& snapshot) { return snapshot.offset == *snapshot_offset; });
}

bool IsAnotherTopic(const Uuid& found, const Uuid& expected) {
  const std::string a = found.ToString();
  const std::string b = expected.ToString();
  const auto [left, right] = std::mismatch(a.begin(), a.end(), b.begin(), b.end());
  return !found.is_zero() && left != a.end() && !std::equal(left + 1, a.end(), right + 1, b.end());
}

// Whether a directory can't be renamed or removed as a whole, although its files can. That holds for a directory in a
// lower layer of overlayfs, for a mount point, and where foreign entries are in the way.
bool IsImmovable(const absl::Status& error) {
  const int number = ErrnoOf(error);
  return number == EXDEV || number == EBUSY || number == ENOTEMPTY || number == EEXIST;
}

}  // namespace

std::string PartitionDirectories::PathOf(const PartitionKey& key, absl::string_view topic) const {
  return JoinPath(path_, PartitionDirectoryName(topic, key.partition));
}

bool PartitionDirectories::IsOnOtherDevice(const PartitionKey& key, absl::string_view topic) const {
  const absl::StatusOr<PathInfo> parent = files_->Describe(path_);
  const absl::StatusOr<PathInfo> own = files_->Describe(PathOf(key, topic));
  return !parent.ok() || !own.ok() || own->device != parent->device;
}

absl::Status PartitionDirectories::CheckMounted(const PartitionKey& key, absl::string_view topic) const {
  const std::string directory = PathOf(key, topic);
  const absl::StatusOr<PathInfo> info = files_->Describe(directory);
  if (info.ok() ? !info->is_symbolic_link : !IsMissingFile(info.status())) return absl::OkStatus();
  // A dangling link can't be described, but its parent lists it.
  const absl::StatusOr<std::vector<std::string>> names = files_->List(info.ok() ? directory : path_);
  if (!names.ok()) return absl::OkStatus();
  const bool is_absent = info.ok() ? std::ranges::none_of(*names, IsPartitionFileName)
                                   : std::ranges::binary_search(*names, PartitionDirectoryName(topic, key.partition));
  if (!is_absent) return absl::OkStatus();
  return ErrnoError(
      "mount the disk, or remove the link to give up this replica's records: no files are behind the link", directory,
      ENOMEDIUM);
}

absl::StatusOr<Uuid> PartitionDirectories::TopicOf(const std::string& directory) const {
  const absl::StatusOr<std::unique_ptr<File>> file =
      files_->Open(JoinPath(directory, kPartitionMetadataName), OpenMode::kRead);
  if (absl::IsNotFound(file.status())) return Uuid();
  if (!file.ok()) return file.status();
  std::string text;
  if (absl::Status status = (*file)->ReadAt(0, kMetadataBytesMax, &text); !status.ok()) return status;
  for (absl::string_view line : absl::StrSplit(text, '\n')) {
    if (line.substr(0, kTopicIdKey.size()) == kTopicIdKey) {
      return Uuid::Parse(line.substr(kTopicIdKey.size())).value_or(Uuid());
    }
  }
  return Uuid();
}

absl::StatusOr<Uuid> PartitionDirectories::ForeignTopic(const PartitionKey& key, absl::string_view topic) const {
  absl::StatusOr<Uuid> owner = TopicOf(PathOf(key, topic));
  if (owner.ok() && !IsAnotherTopic(*owner, key.topic)) return Uuid();
  return owner;
}

absl::Status PartitionDirectories::Make(const PartitionKey& key, absl::string_view topic, bool has_files) const {
  const std::string directory = PathOf(key, topic);
  const absl::StatusOr<bool> exists = files_->Exists(directory);
  if (!exists.ok()) return exists.status();
  if (*exists) {
    const absl::StatusOr<Uuid> owner = TopicOf(directory);
    if (!owner.ok()) return owner.status();
    if (*owner == key.topic) return absl::OkStatus();
    if (has_files ? IsAnotherTopic(*owner, key.topic) : !owner->is_zero()) {
      if (absl::Status status = SetAside(directory, *owner); !status.ok()) return status;
    }
  }
  if (absl::Status status = files_->CreateDirectories(directory); !status.ok()) return status;
  return WriteMetadata(directory, key.topic).status();
}

// Renames a directory that lies at a partition's path but doesn't belong to that partition. The directory may hold the
// last copy of another partition, so only the operator may delete it.
//
// The new name ends in ".ID-stray", with the topic id in base64. SweepStrays never deletes this directory, because it
// recognizes only names that have the id in hexadecimal.
absl::Status PartitionDirectories::SetAside(const std::string& directory, const Uuid& owner) const {
  constexpr size_t kNameBytesMax = 255;
  for (int copy = 0;; ++copy) {
    const std::string suffix = absl::StrCat(copy == 0 ? "" : absl::StrCat("~", copy), ".", owner.ToString(), "-stray");
    const std::string aside = directory.substr(0, directory.rfind('/') + 1 + kNameBytesMax - suffix.size()) + suffix;
    const absl::StatusOr<bool> taken = files_->Exists(aside);
    if (!taken.ok()) return taken.status();
    if (!*taken) return Move(directory, aside);
  }
}

absl::StatusOr<std::unique_ptr<File>> PartitionDirectories::WriteMetadata(const std::string& directory,
                                                                          const Uuid& topic) const {
  const std::string path = JoinPath(directory, kPartitionMetadataName);
  absl::StatusOr<std::unique_ptr<File>> file = OpenUnshared(files_, path, OpenMode::kOpenOrCreate);
  if (!file.ok()) return file.status();
  if (absl::Status status = (*file)->Truncate(0); !status.ok()) return status;
  const std::string text = absl::StrCat("version: 0\n", kTopicIdKey, topic.ToString());
  if (absl::Status status = (*file)->WriteAt(0, {text}); !status.ok()) return status;
  return file;
}

absl::Status PartitionDirectories::Replace(const PartitionKey& key, absl::string_view topic,
                                           const std::string& prepared) const {
  const absl::StatusOr<std::unique_ptr<File>> metadata = WriteMetadata(prepared, key.topic);
  if (!metadata.ok()) return metadata.status();
  if (absl::Status status = (*metadata)->Sync(); !status.ok()) return status;
  if (absl::Status status = files_->SyncDirectory(prepared); !status.ok()) return status;
  const std::string directory = PathOf(key, topic);
  const absl::StatusOr<bool> exists = files_->Exists(directory);
  if (!exists.ok()) return exists.status();
  if (*exists) {
    const absl::StatusOr<Uuid> owner = TopicOf(directory);
    if (!owner.ok()) return owner.status();
    const absl::Status gone = *owner == key.topic ? RemoveWhole(directory) : SetAside(directory, *owner);
    if (!gone.ok()) return gone;
  }
  if (absl::Status status = Move(prepared, directory); !status.ok()) return status;
  return files_->SyncDirectory(path_);
}

absl::StatusOr<bool> PartitionDirectories::RenameCleaned(const PartitionKey& key, const PartitionLog& log) const {
  const std::string directory = PathOf(key, log.topic);
  bool any = false;
  for (const LogSegment& segment : log.segments) {
    if (segment.pass == 0) continue;
    any = true;
    for (absl::string_view suffix : {kLogSuffix, kIndexSuffix, kTimeIndexSuffix}) {
      const absl::Status renamed =
          files_->Rename(JoinPath(directory, CleanedFileName(segment.base, suffix, segment.pass)),
                         JoinPath(directory, OffsetFileName(segment.base, suffix)));
      if (absl::Status status = UnlessMissing(renamed); !status.ok()) return status;
    }
  }
  return any;
}

absl::Status PartitionDirectories::RemoveUnlisted(const std::string& directory, const PartitionLog& log) const {
  const absl::StatusOr<std::vector<std::string>> names = files_->List(directory);
  if (!names.ok()) return UnlessMissing(names.status());
  for (const std::string& name : *names) {
    if (!IsPartitionFileName(name) || IsNamed(log, name)) continue;
    if (absl::Status status = UnlessMissing(files_->Remove(JoinPath(directory, name))); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status PartitionDirectories::Sweep(const PartitionKey& key, const PartitionLog& log) const {
  const std::string directory = PathOf(key, log.topic);
  if (absl::Status status = RemoveUnlisted(directory, log); !status.ok()) return status;
  for (size_t i = 0; !log.direct && i < log.segments.size(); ++i) {
    LogSegment kept = log.segments[i];
    if (log.truncate_later) kept.bytes = std::max(kept.bytes, kept.untruncated_bytes);
    const bool may_grow = i + 1 == log.segments.size() && !log.roll;
    const absl::Status status = TruncateSegment(directory, kept, log.SegmentEnd(i), may_grow);
    // Without space for its copy, a hard-linked file keeps the extra bytes, which no reader sees.
    const bool lacks_copy =
        IsOutOfSpace(status) && IsLinked(files_, JoinPath(directory, OffsetFileName(kept.base, kLogSuffix)));
    if (!status.ok() && !lacks_copy) return status;
  }
  return absl::OkStatus();
}

absl::Status PartitionDirectories::TruncateSegment(const std::string& directory, const LogSegment& segment, Offset end,
                                                   bool may_grow) const {
  const std::string path = JoinPath(directory, OffsetFileName(segment.base, kLogSuffix));
  const absl::StatusOr<std::unique_ptr<File>> log = files_->Open(path, OpenMode::kReadWrite);
  if (!log.ok()) return UnlessMissing(log.status());
  const absl::StatusOr<uint64_t> size = (*log)->Size();
  if (!size.ok()) return size.status();
  if (*size <= segment.bytes) return absl::OkStatus();
  // Readers wouldn't see a copy grow. The settler has just found that a segment which may grow has no link.
  if (!may_grow) (*log)->CopyOnWrite(path);
  // Truncate the indexes first and the log file last. If a crash comes in between, the next Sweep sees that the log
  // file is still too long, and repeats the work.
  for (absl::string_view suffix : {kIndexSuffix, kTimeIndexSuffix}) {
    const absl::StatusOr<std::unique_ptr<File>> index =
        OpenUnshared(files_, JoinPath(directory, OffsetFileName(segment.base, suffix)), OpenMode::kReadWrite);
    if (absl::IsNotFound(index.status())) continue;
    if (!index.ok()) return index.status();
    const absl::StatusOr<uint64_t> index_size = (*index)->Size();
    if (!index_size.ok()) return index_size.status();
    std::string entries;
    absl::Status status = (*index)->ReadAt(0, std::min(*index_size, 2 * kIndexBytesMax), &entries);
    if (status.ok()) status = (*index)->Truncate(IndexBytesWithin(entries, suffix, segment, end));
    if (!status.ok()) return status;
  }
  if (absl::Status status = (*log)->Truncate(segment.bytes); !status.ok()) return status;
  return (*log)->Sync();
}

absl::Status PartitionDirectories::RemoveWhole(const std::string& directory) const {
  const absl::StatusOr<std::vector<std::string>> names = files_->List(directory);
  if (!names.ok()) return UnlessMissing(names.status());
  for (const std::string& name : *names) {
    if (!IsPartitionFileName(name)) continue;
    if (absl::Status status = UnlessMissing(files_->Remove(JoinPath(directory, name))); !status.ok()) return status;
  }
  const absl::Status removed = UnlessMissing(files_->Remove(directory));
  return IsImmovable(removed) ? files_->SyncDirectory(directory) : removed;
}

// The topic id goes last, here and in Move. A new topic of the same name would take segments without an id for its own.
absl::Status PartitionDirectories::RemoveInPlace(const std::string& directory) const {
  if (absl::Status status = RemoveUnlisted(directory, PartitionLog()); !status.ok()) return status;
  if (absl::Status status = files_->SyncDirectory(directory); !status.ok()) return status;
  return RemoveWhole(directory);
}

absl::Status PartitionDirectories::Move(const std::string& from, const std::string& to) const {
  absl::Status status = files_->Rename(from, to);
  if (!IsImmovable(status) || ErrnoOf(status) == EBUSY) return status;  // no rename takes a file out of a mount
  const absl::StatusOr<std::vector<std::string>> names = files_->List(from);
  if (!names.ok()) return names.status();
  const auto move = [&](absl::string_view name) { return files_->Rename(JoinPath(from, name), JoinPath(to, name)); };
  status = files_->CreateDirectories(to);
  if (status.ok()) status = files_->SyncDirectory(path_);
  for (const std::string& name : *names) {
    if (status.ok() && IsPartitionFileName(name) && name != kPartitionMetadataName) status = move(name);
  }
  if (status.ok()) status = files_->SyncDirectory(to);
  if (status.ok()) status = UnlessMissing(move(kPartitionMetadataName));
  if (status.ok()) status = files_->SyncDirectory(to);
  if (status.ok()) return RemoveWhole(from);
  files_->Remove(to).IgnoreError();  // succeeds only if nothing has moved
  return status;
}

absl::Status PartitionDirectories::MakeStray(const PartitionKey& key, absl::string_view topic) const {
  const std::string directory = PathOf(key, topic);
  const absl::StatusOr<Uuid> owner = TopicOf(directory);
  if (!owner.ok()) return owner.status();
  if (*owner != key.topic && !owner->is_zero()) return absl::OkStatus();
  return RenameToStray(directory, key, topic).status();
}

absl::StatusOr<std::string> PartitionDirectories::RenameToStray(const std::string& directory, const PartitionKey& key,
                                                                absl::string_view topic) const {
  for (int copy = 0;; ++copy) {
    const std::string stray = JoinPath(path_, StrayDirectoryName(topic, key, copy));
    const absl::StatusOr<bool> taken = files_->Exists(stray);
    if (!taken.ok()) return taken.status();
    if (*taken) continue;
    if (absl::Status status = UnlessMissing(Move(directory, stray)); !status.ok()) return status;
    if (absl::Status status = files_->SyncDirectory(path_); !status.ok()) return status;
    return stray;
  }
}

absl::StatusOr<bool> PartitionDirectories::HasRecords(const std::string& directory) const {
  absl::StatusOr<bool> is_directory = files_->IsDirectory(directory);
  if (!is_directory.ok() || !*is_directory) return is_directory;
  const absl::StatusOr<std::vector<std::string>> names = files_->List(directory);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    if (!ParseOffsetFileName(name, kLogSuffix).has_value()) continue;
    const absl::StatusOr<std::unique_ptr<File>> log = files_->Open(JoinPath(directory, name), OpenMode::kRead);
    const absl::StatusOr<uint64_t> size = log.ok() ? (*log)->Size() : log.status();
    if (!size.ok()) return size.status();
    if (*size > 0) return true;
  }
  return false;
}

absl::StatusOr<std::vector<UnlistedPartition>> PartitionDirectories::FindUnlisted(const Catalog& catalog) const {
  const absl::StatusOr<std::vector<std::string>> names = files_->List(path_);
  if (!names.ok()) return names.status();
  absl::flat_hash_set<std::string> listed;
  for (const auto& [key, log] : catalog.partitions) listed.insert(PartitionDirectoryName(log.topic, key.partition));
  for (const Removal& removal : catalog.removals) {
    listed.insert(PartitionDirectoryName(removal.topic, removal.key.partition));
  }
  std::vector<UnlistedPartition> unlisted;
  for (const std::string& name : *names) {
    const size_t dash = name.rfind('-');
    int32_t partition = 0;
    if (dash == name.npos || listed.contains(name) || !absl::SimpleAtoi(name.substr(dash + 1), &partition)) continue;
    const std::string directory = JoinPath(path_, name);
    const absl::StatusOr<bool> has_records = HasRecords(directory);
    if (!has_records.ok()) return has_records.status();
    if (!*has_records) continue;
    const absl::StatusOr<Uuid> owner = TopicOf(directory);
    if (!owner.ok()) return owner.status();
    unlisted.push_back({directory, name.substr(0, dash), {*owner, partition}});
  }
  return unlisted;
}

absl::Status PartitionDirectories::SweepStrays(const Journal::StrayVisitor& is_due) const {
  const absl::StatusOr<std::vector<std::string>> names = files_->List(path_);
  if (!names.ok()) return names.status();
  absl::Status result;
  for (const std::string& name : *names) {
    const std::optional<PartitionKey> key = ParseStrayDirectoryName(name);
    const std::string path = JoinPath(path_, name);
    if (key.has_value() && is_due(*key, path)) result.Update(RemoveWhole(path));
  }
  return result;
}

absl::Status PartitionDirectories::Remove(const Removal& removal) const {
  const std::string directory = PathOf(removal.key, removal.topic);
  const std::string doomed = JoinPath(path_, RemovedDirectoryName(removal.topic, removal.key));
  // A crash may have left a half-emptied directory under the `doomed` name.
  if (absl::Status status = RemoveWhole(doomed); !status.ok()) return status;
  const absl::StatusOr<bool> exists = files_->Exists(directory);
  if (!exists.ok()) return exists.status();
  if (!*exists) return absl::OkStatus();
  const absl::StatusOr<Uuid> owner = TopicOf(directory);
  if (!owner.ok()) return owner.status();
  // Leave the directory alone if it now belongs to a recreated topic of the same name.
  if (*owner != removal.key.topic && !owner->is_zero()) return absl::OkStatus();
  const absl::StatusOr<std::vector<std::string>> names = files_->List(directory);
  if (!names.ok()) return names.status();
  if (!std::ranges::all_of(*names, IsPartitionFileName)) return RemoveInPlace(directory);
  const absl::Status renamed = files_->Rename(directory, doomed);
  if (IsImmovable(renamed)) return RemoveInPlace(directory);
  return renamed.ok() ? RemoveWhole(doomed) : renamed;
}

}  // namespace quorate::journal
