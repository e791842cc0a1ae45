// File: broker/journal/placement_file.h
//
// The placement file records which data directory holds each partition. It is stored in the metadata directory
// (docs/internals/formats/journal.md). If a data directory is unavailable at startup, the file tells the node which
// partitions are in it. The node must know this, or it would create those partitions again in another directory, as
// empty logs. Each start rewrites the file from the contents of the data directories. The file also lists the moves
// between directories that a start must resume.
//
// If a write to the file fails, the file is deleted, because an outdated file may lack a partition. A missing file is
// safe: without the file, the node starts only if all its directories are available.
//
// Thread-safe. The thread `quorate-place` does the writing, with one sync for all queued changes.
#ifndef QUORATE_BROKER_JOURNAL_PLACEMENT_FILE_H_
#define QUORATE_BROKER_JOURNAL_PLACEMENT_FILE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "broker/journal/journal.h"

namespace quorate::journal {

struct Placement {
  struct Partition {
    DirectoryId directory;
    std::string topic;
  };
  std::map<std::string, DirectoryId> directories = {};  // the id of each data directory, keyed by path
  std::map<PartitionKey, Partition> partitions = {};
  std::map<PartitionKey, DirectoryId> moves = {};  // the target of each unfinished move
  // The broker's epoch when this file was written. Each data directory stores the epoch too. If a data directory has a
  // later epoch, the node has since run a release that doesn't maintain this file. The file is then stale.
  int64_t broker_epoch = -1;
};

// Returns nullopt if the file is missing, unreadable or damaged.
std::optional<Placement> ReadPlacement(FileSystem* files, const std::string& directory);

class PlacementFile {
 public:
  // Blocks while it writes `placement`. `options` provides the files, the executors and the log sink.
  static absl::StatusOr<std::unique_ptr<PlacementFile>> Create(const JournalOptions& options, std::string directory,
                                                               Placement placement);
  ~PlacementFile() { Close(); }

  void Add(const PartitionKey& key, DirectoryId directory, const std::string& topic);
  void Remove(const PartitionKey& key);
  void SetMove(const PartitionKey& key, std::optional<DirectoryId> target);
  void SetBrokerEpoch(int64_t broker_epoch);
  // Calls `done` once the partition's Add is durable. If it is durable already, `done` runs inside this call.
  void WhenStored(const PartitionKey& key, Journal::Done done);
  // Writes the changes so far, and stops the thread.
  void Close();

 private:
  PlacementFile(const JournalOptions& options, std::string directory, Placement placement)
      : files_(options.files),
        log_sink_(options.log_sink),
        directory_(std::move(directory)),
        placement_(std::move(placement)) {}

  void AppendLocked(const std::string& line) QUORATE_REQUIRES(mutex_);
  void ScheduleLocked() QUORATE_REQUIRES(mutex_);
  absl::Status Write();
  absl::Status Append(const std::string& lines);
  absl::Status Replace(const std::string& text);
  absl::Status Discard(const absl::Status& cause);

  FileSystem* const files_;
  const std::shared_ptr<LogSink> log_sink_;
  const std::string directory_;

  // Only Write and its helpers use these three members.
  std::unique_ptr<File> file_;  // if null, the next write replaces the file
  uint64_t file_bytes_ = 0;
  bool has_warned_ = false;

  Mutex mutex_;
  Placement placement_ QUORATE_GUARDED_BY(mutex_);
  std::string unwritten_ QUORATE_GUARDED_BY(mutex_);
  size_t appended_lines_ QUORATE_GUARDED_BY(mutex_) = 0;  // lines appended since the file was last rewritten
  std::set<PartitionKey> added_ QUORATE_GUARDED_BY(mutex_);
  std::set<PartitionKey> writing_ QUORATE_GUARDED_BY(mutex_);
  std::vector<Journal::Done> waiters_ QUORATE_GUARDED_BY(mutex_);
  bool scheduled_ QUORATE_GUARDED_BY(mutex_) = false;
  std::unique_ptr<Executor> executor_ QUORATE_GUARDED_BY(mutex_);  // null after Close
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_PLACEMENT_FILE_H_
