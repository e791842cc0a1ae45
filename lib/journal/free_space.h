// File: journal/free_space.h
//
// Tracks whether the file system has space for records. A full disk isn't a failing one. Records are refused while the
// reserve is still free, so that the metadata log keeps working, the journal can settle, and a deletion can be
// recorded. Writes resume automatically once there is more space (F-D10).
//
// Thread-safe. It queries the file system a few times a second at most, and counts the bytes taken in between.
#ifndef QUORATE_JOURNAL_FREE_SPACE_H_
#define QUORATE_JOURNAL_FREE_SPACE_H_

#include <cstdint>
#include <mutex>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "journal/catalog/catalog.h"
#include "journal/journal.h"
#include "quorate/environment.h"
#include "quorate/file_system.h"

namespace quorate::journal {

class FreeSpace {
 public:
  enum class State {
    kEnough,
    kShort,  // no offsets are given to new batches
    kNone,   // even batches that have their offsets are refused
  };

  // `options` and `catalog` outlive it.
  FreeSpace(const JournalOptions& options, const SharedCatalog* catalog) : options_(options), catalog_(catalog) {}
  State Check();
  // Counts bytes of records that are about to be written.
  void Take(uint64_t bytes);
  // Whether this many bytes can be written in addition to the records, with the reserve staying free.
  bool HasFreeSpaceFor(uint64_t bytes);
  void AllowReserve(const PartitionKey& key);
  // Whether the partition may use the reserve, and enough of it is left. New batches need more than those that have
  // their offsets already, so that an admitted batch is also written.
  bool HasReserveFor(const PartitionKey& key, bool is_new = false);

 private:
  void Refresh();
  [[nodiscard]] uint64_t Expected() const;  // the bytes known to be still unwritten

  const JournalOptions& options_;
  const SharedCatalog* const catalog_;
  std::mutex mutex_;
  Instant next_check_;            // guarded by mutex_
  uint64_t free_ = UINT64_MAX;    // guarded by mutex_
  uint64_t unsettled_ = 0;        // guarded by mutex_
  uint64_t taken_ = 0;            // guarded by mutex_; since the last check
  uint64_t taken_before_ = 0;     // guarded by mutex_; between the last two checks, perhaps unwritten at the last
  State state_ = State::kEnough;  // guarded by mutex_

  std::set<PartitionKey> may_use_reserve_;  // guarded by mutex_
};

// `error` came from a call that needed `bytes` on the file system of `path`. Returns kDiskFull if blocks, inodes, quota
// or descriptors have run out, so that waiting helps; otherwise `error` unchanged.
absl::Status ExplainFull(FileSystem* files, const std::string& path, uint64_t bytes, absl::Status error);

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_FREE_SPACE_H_
