// File: node/lost_replicas.h
//
// Keeps track of the replicas that were in a data directory that the broker no longer has.
// * If the partition has no leader, the replica is *emptied*: the broker reports its log as lost, so that the log
//   neither leads nor proves that the partition was never used (controller/unclean_recovery.h).
// * A sole replica whose directory has left log.dirs is also *held*: the broker doesn't report its log, and so keeps
//   its place.
//
// Both states last until a lossy election, or until the directory is back. The broker
// lists them in the file `lost-replicas` of its metadata directory, and reports the sole replicas until an operator
// deletes it.
//
// Any thread may call the const methods, also during Judge. Only Judge, Problems and the constructor block.
#ifndef QUORATE_NODE_LOST_REPLICAS_H_
#define QUORATE_NODE_LOST_REPLICAS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "broker/journal/journal.h"
#include "quorate/file_system.h"
#include "quorate/health.h"
#include "quorate/metadata.h"

namespace quorate::node {

struct GivenUpDirectory {
  std::string id;
  bool has_left = false;      // no other directory has taken its place
  bool was_only_one = false;  // so the placement file may be missing or outdated
};

// Lists the directory's replicas as suspects. Call it before the placement file is rewritten.
absl::Status SuspectReplicasOf(const GivenUpDirectory& directory, FileSystem* files, const std::string& metadata_path);
// Call it before blank data directories get their journals, after which the next start couldn't tell.
absl::Status SuspectAllReplicas(FileSystem* files, const std::string& metadata_path);
// Call it instead if only some directories are blank.
absl::Status NoteBlankDirectory(FileSystem* files, const std::string& metadata_path);
// Suspects all replicas if the other directories' proofs show that a blank one has replaced a directory that nobody has
// named: it had the metadata, or the blank one has its id. `emptied` directories have left log.dirs without records.
absl::Status SuspectReplicasOfUnnamed(const journal::Journal& journal, size_t emptied, FileSystem* files,
                                      const std::string& metadata_path);

absl::StatusOr<std::string> ReadLostReplicas(FileSystem* files, const std::string& metadata_path);

class LostReplicas {
 public:
  // `listed` is from ReadLostReplicas.
  // `is_blank`: no data directory had been used before this start, so every replica is a suspect.
  // `directories` has their ids.
  LostReplicas(FileSystem* files, std::string metadata_path, std::string listed, bool is_blank,
               const journal::Journal& journal, const std::set<std::string>& directories);

  // Keeps the suspects that have no records among `stored`, and no other replica or no leader. `image` must be current.
  // Call it once: concurrent calls would share a temporary file.
  void Judge(NodeId self, const MetadataImage& image, const std::vector<journal::KnownPartition>& stored);

  [[nodiscard]] bool holds_any() const { return holds_any_; }  // false if Holds is never true
  [[nodiscard]] bool Holds(const MetadataImage& image, const PartitionId& id, const PartitionInfo& partition) const;
  // Whether the replica may have been in a directory that this process has started without, and had no records then.
  [[nodiscard]] bool BeganEmpty(const PartitionId& id) const;
  // Meant for a replica without records. Until Judge, each suspect counts.
  [[nodiscard]] bool IsEmptied(const MetadataImage& image, const PartitionId& id, const PartitionInfo& partition) const;
  [[nodiscard]] std::vector<HealthProblem> Problems() const;

 private:
  // A replica's leader epoch at the loss, or kUnjudged.
  using Epochs = std::map<PartitionId, int32_t>;
  static constexpr int32_t kUnjudged = INT32_MAX;

  void NoteReturnedDirectories(const std::set<std::string>& present);

  FileSystem* const files_;
  const std::string metadata_path_;
  const bool is_blank_;
  const std::string listed_;  // the file at the start
  // Only the constructor changes these five.
  bool holds_any_ = false;
  std::set<PartitionId> with_records_;           // filled only if a directory is gone
  Epochs returned_;                              // those that have their records or their directory again
  std::set<std::string> awaited_;                // the ids of the directories that the emptied replicas were in
  std::set<std::string, std::less<>> suspects_;  // as lines of the file

  mutable Mutex mutex_;
  Epochs held_ QUORATE_GUARDED_BY(mutex_);
  Epochs emptied_ QUORATE_GUARDED_BY(mutex_);
  bool is_judged_ QUORATE_GUARDED_BY(mutex_) = false;
  bool holds_all_ QUORATE_GUARDED_BY(mutex_) = false;    // until Judge: every sole replica without records
  std::string names_ QUORATE_GUARDED_BY(mutex_);         // empty if nothing is lost
  bool has_offline_ QUORATE_GUARDED_BY(mutex_) = false;  // one of those waits for an election
  bool has_file_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_LOST_REPLICAS_H_
