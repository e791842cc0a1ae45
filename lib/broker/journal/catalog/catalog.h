// File: broker/journal/catalog/catalog.h
//
// The catalog is a data directory's manifest. It holds the durable state of every partition: its segments, offsets and
// epochs. The partitions share one write-ahead log, the journal, whose entries are called frames. Once a group of
// frames is on disk, the journal's writer applies the group to the catalog. Recovery applies the same frames with the
// same code, and so reaches the same state.
//
// Catalog isn't thread-safe; SharedCatalog is.
#ifndef QUORATE_BROKER_JOURNAL_CATALOG_CATALOG_H_
#define QUORATE_BROKER_JOURNAL_CATALOG_CATALOG_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "broker/journal/catalog/change.h"
#include "broker/journal/catalog/partition_log.h"
#include "broker/journal/journal.h"
#include "broker/journal/wal/frame_codec.h"

namespace quorate::journal {

// A partition that was removed, and whose directory may still be there.
struct Removal {
  PartitionKey key;
  std::string topic;
  friend bool operator==(const Removal&, const Removal&) = default;
};

struct Watermark {
  PartitionKey key;
  Offset offset;
};

class Catalog {
 public:
  // A partition with batches that are still only in the journal. A background writer, the settler, will copy them to
  // the partition's segments. Until then, the journal must keep all frames at or after `position`.
  struct Unsettled {
    PartitionKey key;
    uint64_t position = 0;
  };

  [[nodiscard]] PartitionLog* Find(const PartitionKey& key);
  [[nodiscard]] const PartitionLog* Find(const PartitionKey& key) const;

  // Each method applies one frame, unless the partition's PartitionLog already reflects that frame.
  void ApplyBatches(const FrameHeader& frame, const BatchesSummary& batches);
  void ApplyExtent(const FrameHeader& frame, const Extent& extent);
  void ApplyChange(const FrameHeader& frame, const Change& change);
  void ApplySnapshot(const FrameHeader& frame, Offset offset, uint32_t snapshot_bytes);
  void ApplyWatermark(uint64_t position, const Watermark& watermark);
  // Applies a frame during recovery. Returns false if its body is malformed.
  bool Replay(const FrameHeader& frame, absl::string_view body);

  // `unsettled` is the settler's work queue. The next three methods add partitions to it.
  //
  // Call after a replay. Queues every partition that has data in the journal, or obsolete files in its directory.
  void QueueAll();
  void Queue(const PartitionKey& key, PartitionLog* log, uint64_t position);
  // Queues the partition at the oldest journal position that the partition needs. If the partition is already queued,
  // the new entry replaces the old entry.
  void Requeue(const PartitionKey& key, PartitionLog* log);
  // Returns the lowest journal position that a queued partition still needs.
  [[nodiscard]] uint64_t OldestNeeded() const;

  std::map<PartitionKey, PartitionLog> partitions;
  std::vector<Removal> removals;    // oldest first
  std::deque<Unsettled> unsettled;  // oldest first
  // Busy partitions that are waiting for the settler's permission to bypass the journal and write straight to their
  // segments. The settler handles these partitions before those in `unsettled`.
  std::set<PartitionKey> direct_requests;
  std::optional<int64_t> broker_epoch;
  uint64_t applied = 0;          // all frames below this journal position have been applied
  uint64_t appends = 0;          // how many frames have added batches to a partition since startup
  uint64_t unsettled_bytes = 0;  // size of the batches that are in the journal but in no segment yet
  // The total size of the segments that were dropped because the log start offset moved past them. The settler resets
  // this count when it begins to delete the files of those segments.
  uint64_t expired_bytes = 0;

 private:
  PartitionLog* FindFor(const FrameHeader& frame);
  void ReplayExtent(const FrameHeader& frame, const Extent& extent);
  void ReplayDamage(const FrameHeader& frame, absl::string_view text);

  uint64_t generations_ = 0;  // the last value given to a PartitionLog::generation
};

// The catalog behind a lock. The function passed to With() must not wait for the disk, because the journal's writer,
// the settler and all readers need the same lock.
class SharedCatalog {
 public:
  template <typename F>
  auto With(F&& f) {
    const MutexLock lock(mutex_);
    return std::forward<F>(f)(catalog_);
  }
  template <typename F>
  auto With(F&& f) const {
    const MutexLock lock(mutex_);
    return std::forward<F>(f)(std::as_const(catalog_));
  }

 private:
  mutable Mutex mutex_;
  Catalog catalog_ QUORATE_GUARDED_BY(mutex_);
};

// The body of a producer-snapshot frame is an 8-byte offset, followed by the snapshot.
inline constexpr size_t kSnapshotHeadBytes = 8;
inline constexpr size_t kProducerSnapshotBytesMax = 64u << 20;
std::string EncodeWatermarks(const std::vector<Watermark>& watermarks);

// Returns nullopt if a batch is incomplete, or if the offsets don't increase from batch to batch.
std::optional<BatchesSummary> Summarize(absl::Span<const absl::string_view> parts);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_CATALOG_CATALOG_H_
