// File: broker/journal/free_space.h
//
// Tracks whether the file system has space for records. A full disk doesn't count as a failed disk. Records are refused
// once free space falls to a reserve (quorate.data.reserve.bytes). Writes resume automatically once there is more space
// (F-D10).
//
// The reserve leaves space for the writes that must continue on a full disk: appending to the metadata log, logging
// deletions, and copying batches from the journal (the partitions' shared write-ahead log) to their segments.
//
// Thread-safe. It queries the file system at most a few times a second. Between queries, it estimates the free space
// from the bytes that callers report. While there is enough space, Check and Take need no lock.
#ifndef QUORATE_BROKER_JOURNAL_FREE_SPACE_H_
#define QUORATE_BROKER_JOURNAL_FREE_SPACE_H_

#include <atomic>
#include <cstdint>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "base/mutex.h"
#include "broker/journal/catalog/catalog.h"
#include "broker/journal/journal.h"
#include "quorate/environment.h"
#include "quorate/file_system.h"

namespace quorate::journal {

// The disk space that one compaction pass may use.
struct CompactionSpace {
  uint64_t floor = 0;  // the free space that the pass must leave
  uint64_t room = 0;   // the free space above the floor when the pass begins
};

class FreeSpace {
 public:
  enum class State {
    kEnough,
    kShort,  // new batches are refused before they get offsets
    kNone,   // even batches that already have offsets are refused
  };

  // `options` and `catalog` must outlive this object.
  FreeSpace(const JournalOptions& options, const SharedCatalog* catalog) : options_(options), catalog_(catalog) {}
  State Check();
  // Reports that `bytes` of records are about to be written.
  void Take(uint64_t bytes);
  // Whether `bytes` can be written in addition to the accepted records, without using the reserve.
  bool HasFreeSpaceFor(uint64_t bytes);
  // Returns the space that a compaction pass may use. As long as appends are accepted, the pass must leave enough free
  // space for appends to continue. Once appends are refused, the pass may use part of the reserve. Compaction frees
  // more than it borrows, and may be the only way out of a full disk.
  CompactionSpace SpaceForCompaction();
  // Sets space aside for a compaction's output. Fails if less than `floor` would stay free.
  bool Borrow(uint64_t bytes, uint64_t floor);
  void GiveBack(uint64_t bytes);  // call after deleting the files that used the borrowed bytes

  void AllowReserve(const PartitionKey& key);
  // Returns true if the partition may use the reserve, and enough of the reserve is left. A leader calls this method
  // twice per batch: before it assigns offsets (with `is_new`), and when it writes the batch. The first call demands
  // more free space than the second, so that a batch isn't refused after it has been given offsets.
  bool HasReserveFor(const PartitionKey& key, bool is_new = false);

 private:
  void Refresh();
  [[nodiscard]] uint64_t Expected() const QUORATE_REQUIRES(mutex_);  // bytes that are accepted but not yet written

  const JournalOptions& options_;
  const SharedCatalog* const catalog_;
  std::atomic<uint64_t> taken_{0};  // record bytes accepted since the last query of the file system
  // These two are changed only under mutex_.
  std::atomic<int64_t> next_query_{0};     // an Instant, in nanoseconds
  std::atomic<uint64_t> enough_below_{0};  // the state stays kEnough while taken_ is below this value

  Mutex mutex_;
  uint64_t free_ QUORATE_GUARDED_BY(mutex_) = UINT64_MAX;
  uint64_t unsettled_ QUORATE_GUARDED_BY(mutex_) = 0;
  // Record bytes accepted between the last two queries of the file system. Some of them may have been written after the
  // last query, so `free_` may not reflect them. The estimate of the free space therefore subtracts them.
  uint64_t taken_before_ QUORATE_GUARDED_BY(mutex_) = 0;
  State state_ QUORATE_GUARDED_BY(mutex_) = State::kEnough;

  std::set<PartitionKey> may_use_reserve_ QUORATE_GUARDED_BY(mutex_);
};

// Classifies `error`, which came from a call that needed `bytes` on the file system of `path`. Returns kDiskFull if
// blocks, inodes, quota or file descriptors have run out, because waiting may then help. Otherwise returns `error`.
absl::Status ExplainFull(FileSystem* files, const std::string& path, uint64_t bytes, absl::Status error);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_FREE_SPACE_H_
