// File: journal/partition_directory.h
//
// The directories of partitions: made, cleared of what no catalog names, and removed. Each of these can be done again
// after a crash, at any point.
//
// Blocking; one thread at a time. Nothing is durable by it.
#ifndef QUORATE_JOURNAL_PARTITION_DIRECTORY_H_
#define QUORATE_JOURNAL_PARTITION_DIRECTORY_H_

#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "journal/catalog.h"
#include "journal/journal.h"
#include "journal/partition_log.h"
#include "quorate/file_system.h"

namespace quorate::journal {

class PartitionDirectories {
 public:
  // `files` outlives it.
  PartitionDirectories(FileSystem* files, std::string path) : files_(files), path_(std::move(path)) {}

  [[nodiscard]] std::string PathOf(const PartitionKey& key, absl::string_view topic) const;
  // The directory is there, and it is this partition's. One of another topic of that name is set aside, never merged;
  // but where the catalog knows of files in it (`has_files`), it isn't another's, whatever has become of its metadata.
  absl::Status Make(const PartitionKey& key, absl::string_view topic, bool has_files) const;
  // `prepared`, a directory beside it, becomes the partition's in the place of what there is. Durable.
  absl::Status Replace(const PartitionKey& key, absl::string_view topic, const std::string& prepared) const;
  // Removes what `log` doesn't name. With `cut`, nobody reads the files any more beyond their ends: they are cut there.
  absl::Status Sweep(const PartitionKey& key, const PartitionLog& log, bool cut) const;
  // Files that a compaction made take the names of the old ones. False: none did.
  absl::StatusOr<bool> RenameCleaned(const PartitionKey& key, const PartitionLog& log) const;
  absl::Status Remove(const Removal& removal) const;
  // Gives the partition's directory, if it has one, the name of a stray. Durable.
  absl::Status MakeStray(const PartitionKey& key, absl::string_view topic) const;
  // As Journal::SweepStrays.
  absl::Status SweepStrays(const Journal::StrayVisitor& is_due) const;

 private:
  // Zero: there is none, or it can't be read.
  [[nodiscard]] absl::StatusOr<Uuid> TopicOf(const std::string& directory) const;
  absl::Status SetAside(const std::string& directory, const Uuid& owner) const;
  [[nodiscard]] absl::StatusOr<std::unique_ptr<File>> WriteMetadata(const std::string& directory,
                                                                    const Uuid& topic) const;
  absl::Status RemoveWhole(const std::string& directory) const;
  absl::Status CutFile(const std::string& directory, const LogFile& file) const;

  FileSystem* const files_;
  const std::string path_;
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_PARTITION_DIRECTORY_H_
