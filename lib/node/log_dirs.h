// File: node/log_dirs.h
//
// Checks and locks a broker's log.dirs.
//
// LockLogDirs blocks. Call it once for each start of the node, while holding the metadata directory's lock.
#ifndef QUORATE_NODE_LOG_DIRS_H_
#define QUORATE_NODE_LOG_DIRS_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/journal/journal.h"
#include "quorate/environment.h"
#include "quorate/file_system.h"
#include "quorate/log_sink.h"
#include "quorate/metadata.h"
#include "quorate/node_options.h"
#include "quorate/types.h"

namespace quorate::node {

struct LogDirs {
  struct Directory {
    std::string path;
    DirectoryId id;
  };
  struct Unavailable {
    std::string path;
    absl::Status cause;  // the error message includes a remedy
  };
  std::vector<Directory> directories;        // the usable directories; never empty
  std::vector<Unavailable> unavailable;      // directories that are missing, unformatted, or on a failing disk
  std::vector<std::unique_ptr<File>> locks;  // one per directory, except the metadata directory
};

// Fails if an available directory belongs to a cluster other than `cluster`, or to another node. The error message
// names the directory and the remedy.
absl::StatusOr<LogDirs> LockLogDirs(const NodeOptions& options, ClusterId cluster, DirectoryId metadata_directory,
                                    FileSystem* files, Clock* clock);

// Whether the metadata directory is formatted, but nothing was ever written to its log.
bool HasUnusedMetadataLog(const NodeOptions& options, FileSystem* files);

// Fails if log.dirs have partitions but no metadata log, and metadata.log.dir doesn't say where that log belongs. Such
// a node must not found a quorum, whose metadata would make strays of all the partitions.
absl::Status CheckPartitionsHaveMetadata(const NodeOptions& options, FileSystem* files);

// ---- Records directory ----------------------------------------------------------------------------------------------
//
// Opens the directories in a broker's log.dirs. Each directory has a journal: a write-ahead log that all partitions in
// the directory share. One of the directories may also hold the metadata log.
//
// OpenRecords blocks. Call it once for each start of the node, while holding the metadata directory's lock.

struct RecordsDirectory {
  // All data directories: first those that were opened, and then the offline ones. A directory is offline if it
  // couldn't be used at startup, for example because its disk is missing. Offline directories are listed because the
  // broker must still register their ids with the controller.
  std::vector<LogDirs::Directory> directories;
  size_t offline = 0;                        // the number of offline directories at the end of `directories`
  std::vector<std::unique_ptr<File>> locks;  // the lock files of log.dirs; they must outlive the journal
  std::unique_ptr<journal::Journal> journal;
  std::vector<journal::UnlistedPartition> unlisted;  // partition directories on disk that the journal doesn't know
  std::vector<journal::Proof> emptied;               // of the directories that have just left log.dirs without records
  bool is_blank = false;                             // no directory had a journal
};

// The objects that these fields point to must outlive the journal.
struct RecordsEnvironment {
  FileSystem* files = nullptr;
  ExecutorFactory* executors = nullptr;
  Clock* clock = nullptr;
  std::shared_ptr<LogSink> log_sink;
  // The next three fields are passed to each directory's journal.
  std::function<void(absl::Status)> on_offline = {};
  std::function<void(journal::PartitionKey)> on_damage = {};
  LatencyHistogram* flush_duration = nullptr;
  // If true, OpenRecords succeeds even if some directories are offline. The metadata directory must always be usable.
  bool allows_offline = false;
  // Set for a broker's start. An offline command may name only some directories, and gives none up by that.
  bool guards_former_directories = false;
  decltype(journal::JournalOptions::stamp) stamp = journal::JournalOptions().stamp;
  bool writes_directly = false;  // whether quorate.data.direct.bytes applies
};

// `metadata_directory` is the directory id of options.metadata_dir().
absl::StatusOr<RecordsDirectory> OpenRecords(const NodeOptions& options, ClusterId cluster,
                                             DirectoryId metadata_directory, const RecordsEnvironment& environment);

// A log can have a later leader epoch than current metadata only if the metadata has gone back in time. Such a replica
// can't lead. Once elections had caught up with its epoch, it would take other records of that epoch for its own.
// `image` must be read after `stored`, so that it is no older.
absl::Status CheckLeaderEpochs(NodeId self, const std::vector<journal::KnownPartition>& stored,
                               const MetadataImage& image);

// `unlisted` holds the partition directories that exist on disk but are unknown to the journal. Fails if any of them
// belongs to a topic in `image`. Without this check, the broker would treat the partition as empty, and overwrite the
// records in that directory.
absl::Status CheckUnlisted(const std::vector<journal::UnlistedPartition>& unlisted, const MetadataImage& image);

}  // namespace quorate::node

#endif  // QUORATE_NODE_LOG_DIRS_H_
