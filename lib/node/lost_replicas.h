// File: node/lost_replicas.h
//
// A partition's only replica begins empty if its data directory is gone, and then looks healthy. So the broker lists
// such replicas in the file `lost-replicas` of its metadata directory, and reports them until an operator deletes it.
//
// All functions block. Any thread may call Problems, also during Judge.
#ifndef QUORATE_NODE_LOST_REPLICAS_H_
#define QUORATE_NODE_LOST_REPLICAS_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "journal/journal.h"
#include "quorate/file_system.h"
#include "quorate/health.h"
#include "quorate/metadata.h"

namespace quorate::node {

// Lists the replicas of a directory that is given up as suspects. Call it before the placement file is rewritten.
absl::Status SuspectReplicasOf(absl::string_view directory_id, FileSystem* files, const std::string& metadata_path);

class LostReplicas {
 public:
  // `is_blank`: no data directory had been used before this start, so every replica is a suspect.
  LostReplicas(FileSystem* files, std::string metadata_path, bool is_blank);

  // Keeps the suspects that have no other replica, and no records among `stored`. `image` must be current.
  // Call it once: concurrent calls would share a temporary file.
  void Judge(NodeId self, const MetadataImage& image, const std::vector<journal::KnownPartition>& stored);
  [[nodiscard]] std::vector<HealthProblem> Problems() const;

 private:
  FileSystem* const files_;
  const std::string metadata_path_;
  const bool is_blank_;
  const std::string listed_;  // the file at the start

  mutable Mutex mutex_;
  std::string names_ QUORATE_GUARDED_BY(mutex_);  // empty if nothing is lost
  bool has_file_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_LOST_REPLICAS_H_
