// File: broker/journal/segments/partition_directories.h
//
// Creates, sweeps and removes the directories of partitions. A sweep removes the files that the catalog (the manifest
// of all segments) doesn't list. Each operation can be repeated after a crash at any point.
//
// Files and folders that the journal didn't make are *foreign* (IsPartitionFileName). No operation deletes them.
//
// Calls block, and only one thread at a time may make them. An operation is durable only if its comment says so.
#ifndef QUORATE_BROKER_JOURNAL_SEGMENTS_PARTITION_DIRECTORIES_H_
#define QUORATE_BROKER_JOURNAL_SEGMENTS_PARTITION_DIRECTORIES_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "broker/journal/catalog/catalog.h"
#include "broker/journal/catalog/partition_log.h"
#include "broker/journal/journal.h"
#include "quorate/file_system.h"

namespace quorate::journal {

class PartitionDirectories {
 public:
  // `files` must outlive this object.
  PartitionDirectories(FileSystem* files, std::string path) : files_(files), path_(std::move(path)) {}

  [[nodiscard]] std::string PathOf(const PartitionKey& key, absl::string_view topic) const;
  // Whether a link or a mount puts the partition on another file system than the data directory. True if in doubt.
  [[nodiscard]] bool IsOnOtherDevice(const PartitionKey& key, absl::string_view topic) const;
  // Fails with ENOMEDIUM if the directory is a symbolic link whose target is missing, or has none of a partition's
  // files. Call it only for a partition that has segments. Other errors are left to the next use of the directory.
  [[nodiscard]] absl::Status CheckMounted(const PartitionKey& key, absl::string_view topic) const;
  // Reads the topic id in the directory at this partition's path. Returns that id if it is another topic's, and zero
  // otherwise. An id that can't be parsed, or that differs from `key.topic` in only one character, counts as corrupt
  // and not as another topic's.
  [[nodiscard]] absl::StatusOr<Uuid> ForeignTopic(const PartitionKey& key, absl::string_view topic) const;
  // Ensures that the partition's directory exists. If another topic's directory is in the way, it is renamed to
  // "*-stray". Set `has_files` if the catalog lists segments for the partition. With `has_files`, an existing directory
  // is also kept if its topic id differs from `key.topic` in only one character (see ForeignTopic).
  absl::Status Make(const PartitionKey& key, absl::string_view topic, bool has_files) const;
  // Replaces the partition's directory with the directory `prepared`, which has the same parent. The replacement is
  // durable.
  absl::Status Replace(const PartitionKey& key, absl::string_view topic, const std::string& prepared) const;
  // Removes the files that `log` doesn't list. Unless `log.direct` is set, it also truncates each segment file to the
  // size in `log`. With `log.truncate_later`, a file keeps its truncated batches, because a reader may need them.
  absl::Status Sweep(const PartitionKey& key, const PartitionLog& log) const;
  // Renames a compaction's output over the old segments. Returns false if there was no output to rename.
  absl::StatusOr<bool> RenameCleaned(const PartitionKey& key, const PartitionLog& log) const;
  absl::Status Remove(const Removal& removal) const;
  // A stray is a partition that is still on disk, but isn't assigned to this broker any more. This method renames the
  // partition's directory, if it exists, to TOPIC-PARTITION.ID-stray. The rename is durable.
  absl::Status MakeStray(const PartitionKey& key, absl::string_view topic) const;
  // Gives `directory` the partition's next unused stray name, and returns the new path. The rename is durable.
  absl::StatusOr<std::string> RenameToStray(const std::string& directory, const PartitionKey& key,
                                            absl::string_view topic) const;
  // Removes a partition's files, and then their directory unless it is a mount point or has foreign entries.
  absl::Status RemoveWhole(const std::string& directory) const;
  absl::StatusOr<std::vector<UnlistedPartition>> FindUnlisted(const Catalog& catalog) const;
  // Deletes each stray directory for which `is_due` returns true.
  absl::Status SweepStrays(const Journal::StrayVisitor& is_due) const;
  // The topic id in the directory's partition.metadata; zero if that file is missing or can't be parsed.
  [[nodiscard]] absl::StatusOr<Uuid> TopicOf(const std::string& directory) const;

 private:
  [[nodiscard]] absl::StatusOr<bool> HasRecords(const std::string& directory) const;
  // Renames a directory. Where the file system or foreign entries at `to` forbid that, moves the partition's files.
  absl::Status Move(const std::string& from, const std::string& to) const;
  absl::Status RemoveUnlisted(const std::string& directory, const PartitionLog& log) const;
  absl::Status RemoveInPlace(const std::string& directory) const;
  absl::Status SetAside(const std::string& directory, const Uuid& owner) const;
  [[nodiscard]] absl::StatusOr<std::unique_ptr<File>> WriteMetadata(const std::string& directory,
                                                                    const Uuid& topic) const;
  absl::Status TruncateSegment(const std::string& directory, const LogSegment& segment, Offset end,
                               bool may_grow) const;

  FileSystem* const files_;
  const std::string path_;
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_SEGMENTS_PARTITION_DIRECTORIES_H_
