// File: broker/journal/segments/spare_segments.h
//
// Recycles the expired segments of busy partitions. A *spare* is an expired segment's file that is kept as
// BASE.log.deleted. When the partition next rolls, the spare becomes the new segment and is overwritten from its start.
// A sync of overwritten blocks writes no file-system metadata, and the disk is spared a deletion and an allocation.
//
// A spare still holds its expired records, so these rules apply:
// 1. A file is recycled only if no reader has it open and no backup has a hard link to it.
// 2. Only direct I/O overwrites a recycled file. A socket may still refer to the file's cached pages after sendfile has
//    returned. Direct I/O drops those pages from the cache, whereas a buffered write would change them.
// 3. The old bytes disappear within a limited time, and when the disk gets short of space. In both cases the partition
//    stops its direct writes (direct_writer.h). The settler, the background writer of segments, then deletes the spares
//    and truncates the active segment.
//
// Thread-safe. A method's comment names the thread that calls it.
#ifndef QUORATE_BROKER_JOURNAL_SEGMENTS_SPARE_SEGMENTS_H_
#define QUORATE_BROKER_JOURNAL_SEGMENTS_SPARE_SEGMENTS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "base/mutex.h"
#include "broker/journal/journal.h"
#include "broker/journal/segments/log_reader.h"
#include "quorate/file_system.h"

namespace quorate::journal {

class SpareSegments {
 public:
  struct Spare {
    std::string path;
    uint64_t bytes = 0;
    Instant deadline;  // when the old bytes must go
  };

  // The arguments must outlive this object.
  SpareSegments(const JournalOptions& options, const LogReader* reader);

  // ---- The direct writer's thread ----
  // Call at each roll with direct I/O. Returns the oldest spare, if there is one.
  std::optional<Spare> OnRoll(const PartitionKey& key);
  // Whether the partition has spares that are too old, or whose space the disk needs.
  [[nodiscard]] bool MustRelease(const PartitionKey& key) const;
  [[nodiscard]] bool IsSpaceShort() const;
  // Call when the partition's direct writes stop. Returns the total size of its spares, which the next sweep of its
  // directory deletes. Returns nullopt if no sweep is needed.
  std::optional<uint64_t> Release(const PartitionKey& key);
  // Hands over a recycled segment whose data ends at `bytes`. Freeing the rest is slow, so the settler does it.
  void TruncateLater(std::unique_ptr<File> file, uint64_t bytes);

  // ---- The settler's thread ----
  // Turns expired segments into spares, as far as the partition needs them. The segments before `first_base` have
  // expired. A segment that isn't kept, for whatever reason, is left for the sweep.
  void Collect(const PartitionKey& key, const std::string& directory, Offset first_base, uint64_t segment_bytes_max);
  // Truncates the files from TruncateLater. Call this before appending to a segment, or the append would be cut off.
  // Another thread may call it once the settler has stopped.
  absl::Status TruncatePending();

 private:
  struct Partition {
    std::deque<Instant> rolls;  // the recent ones, oldest first
    std::deque<Spare> spares;
  };
  struct Truncation {
    std::unique_ptr<File> file;
    uint64_t bytes = 0;
  };

  [[nodiscard]] size_t Wanted(const PartitionKey& key);
  void ForgetOldRolls(Instant now, Partition* partition) const;
  [[nodiscard]] bool HasFreeSpace(uint64_t factor, uint64_t more_bytes) const;
  void Keep(const PartitionKey& key, const std::string& path, uint64_t segment_bytes_max);

  const JournalOptions& options_;
  const LogReader* const reader_;
  const absl::Duration age_max_;

  mutable Mutex mutex_;
  std::map<PartitionKey, Partition> partitions_ QUORATE_GUARDED_BY(mutex_);
  uint64_t bytes_ QUORATE_GUARDED_BY(mutex_) = 0;  // the size of all spares
  std::vector<Truncation> truncations_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_SEGMENTS_SPARE_SEGMENTS_H_
