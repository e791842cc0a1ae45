// File: journal/free_space.h
//
// Whether the file system has room for records. A full disk isn't a failing one: records are refused while the reserve
// is still free, so that the metadata log beside them goes on, what lies in the journal can settle, and a deletion can
// be written down. All goes on by itself once there is more room (F-D10).
//
// Thread-safe. It asks the file system a few times a second at most, and counts what was taken since.
#ifndef QUORATE_JOURNAL_FREE_SPACE_H_
#define QUORATE_JOURNAL_FREE_SPACE_H_

#include <cstdint>
#include <mutex>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "journal/catalog.h"
#include "journal/journal.h"
#include "quorate/environment.h"
#include "quorate/file_system.h"

namespace quorate::journal {

class FreeSpace {
 public:
  enum class State {
    kEnough,
    kShort,  // no offsets are given to new batches
    kNone,   // not even those that have theirs are taken
  };

  // `options` and `catalog` outlive it.
  FreeSpace(const JournalOptions& options, const SharedCatalog* catalog) : options_(options), catalog_(catalog) {}
  State Look();
  // So many bytes of records are on their way to the disk.
  void Take(uint64_t bytes);
  // Whether so much can be written beside the records, and the reserve stays free.
  bool HasRoomFor(uint64_t bytes);
  void AllowReserve(const PartitionKey& key);
  // Whether the partition may use the reserve, and enough of it is left. New batches need more than those that have
  // their offsets already, so that an admitted batch is also written.
  bool HasReserveFor(const PartitionKey& key, bool is_new = false);

 private:
  void Refresh();
  [[nodiscard]] uint64_t Expected() const;  // what will be written, as far as is known

  const JournalOptions& options_;
  const SharedCatalog* const catalog_;
  std::mutex mutex_;
  Instant next_look_;             // guarded by mutex_
  uint64_t free_ = UINT64_MAX;    // guarded by mutex_
  uint64_t unsettled_ = 0;        // guarded by mutex_
  uint64_t taken_ = 0;            // guarded by mutex_; since the last look
  uint64_t taken_before_ = 0;     // guarded by mutex_; between the last two, and perhaps not written then
  State state_ = State::kEnough;  // guarded by mutex_

  std::set<PartitionKey> may_use_reserve_;  // guarded by mutex_
};

// `error` came from a call that wanted `bytes` on the file system of `path`. kDiskFull if blocks, inodes, quota or
// descriptors have run out, so that waiting helps; else as it is.
absl::Status ExplainFull(FileSystem* files, const std::string& path, uint64_t bytes, absl::Status error);

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_FREE_SPACE_H_
