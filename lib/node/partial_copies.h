// File: node/partial_copies.h
//
// Remembers the replicas that began empty in a new directory, until they have been in sync.
//
// A rollout that mounts the wrong volumes restarts one broker after the other. Each copies a part of the log before the
// last right volume goes. The best of those parts would then win a lossy election, and the returning volumes would have
// to follow it. So the broker reports such a log as lost, and the controller waits (controller/unclean_recovery.h).
//
// If such a volume is given up and mounted again later, the records have meanwhile gone to the right one. So after a
// start with a list, no empty log proves that its partition was never used, not even that of a newer topic.
//
// The list is in the file `partial-copies` of the metadata directory, and holds only for the directories that it names.
//
// Thread-safe. Add blocks, and so does OnMetadata when listed replicas are in sync.
#ifndef QUORATE_NODE_PARTIAL_COPIES_H_
#define QUORATE_NODE_PARTIAL_COPIES_H_

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "broker/journal/journal.h"
#include "quorate/file_system.h"
#include "quorate/metadata.h"

namespace quorate::node {

absl::StatusOr<std::string> ReadPartialCopies(FileSystem* files, const std::string& metadata_path);

class PartialCopies {
 public:
  // `lines` is from ReadPartialCopies. `directories` has the ids of the data directories.
  PartialCopies(NodeId self, FileSystem* files, std::string metadata_path, absl::string_view lines,
                const std::set<std::string>& directories);

  // Call it once, with current metadata, and before the broker forgets which replicas began empty.
  absl::Status Add(const MetadataImage& image, const std::vector<journal::KnownPartition>& stored,
                   absl::FunctionRef<bool(const PartitionId&)> began_empty);
  void OnRegistered(BrokerEpoch epoch);
  void OnMetadata(const MetadataImage& image, const MetadataDelta& delta);

  [[nodiscard]] bool Contains(const PartitionId& id) const;
  // Meant for a replica without records and without a place. Until Add, each counts after a start with a list.
  [[nodiscard]] bool MayBeElsewhere(const PartitionId& id) const;

 private:
  std::string TextToStore() QUORATE_REQUIRES(mutex_);

  const NodeId self_;
  FileSystem* const files_;
  const std::string metadata_path_;
  const std::string directories_;  // the file's first line
  bool had_list_ = false;          // only the constructor changes it

  mutable Mutex mutex_;
  bool is_added_ QUORATE_GUARDED_BY(mutex_) = false;
  BrokerEpoch epoch_ QUORATE_GUARDED_BY(mutex_) = kNoBrokerEpoch;
  std::set<PartitionId> partial_ QUORATE_GUARDED_BY(mutex_);
  size_t stored_ QUORATE_GUARDED_BY(mutex_) = 0;  // the replicas in the file
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_PARTIAL_COPIES_H_
