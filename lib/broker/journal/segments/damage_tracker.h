// File: broker/journal/segments/damage_tracker.h
//
// Maintains the list of damaged offsets, which is part of the catalog (a data directory's manifest). All code that
// reads stored batches reports damage to this class. Each change to the list is logged once, and reported once through
// JournalOptions::on_damage.
//
// Thread-safe.
#ifndef QUORATE_BROKER_JOURNAL_SEGMENTS_DAMAGE_TRACKER_H_
#define QUORATE_BROKER_JOURNAL_SEGMENTS_DAMAGE_TRACKER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "broker/journal/catalog/catalog.h"
#include "broker/journal/journal.h"
#include "broker/journal/segments/bad_blocks.h"

namespace quorate::journal {

class DamageTracker {
 public:
  // `options` and `catalog` must outlive this object. `save` persists a partition's damaged ranges.
  DamageTracker(const JournalOptions& options, SharedCatalog* catalog, std::function<void(const PartitionKey&)> save)
      : options_(options), catalog_(catalog), save_(std::move(save)), bad_blocks_(options) {}

  // `generation` is the PartitionLog::generation that the caller saw before it read the batches in `range`. If the
  // generation has changed since then, those batches may have been truncated, compacted or deleted, so Mark and Clear
  // do nothing.
  void Mark(const PartitionKey& key, uint64_t generation, OffsetRange range, absl::string_view description);
  void Clear(const PartitionKey& key, uint64_t generation, OffsetRange range);
  // Marks the offsets of missing segment files as damaged. Does blocking I/O.
  void CheckSegmentsExist(const PartitionKey& key);
  // Marks all segments as damaged if the partition's directory belongs to another topic. Returns false in that case, or
  // if the directory's topic id can't be read. Does blocking I/O.
  bool CheckOwner(const PartitionKey& key);
  // Fails if the partition's segments lie behind a symbolic link whose disk is absent. The records may come back with
  // the disk, so they aren't damaged. Updates PartitionLog::unmounted, and does blocking I/O.
  absl::Status CheckMounted(const PartitionKey& key);
  [[nodiscard]] BadBlocks* bad_blocks() { return &bad_blocks_; }

 private:
  void Report(const PartitionKey& key) const;
  // Returns true if the whole data directory has vanished, as after an unmount. The records may come back with the next
  // mount, so they must not be marked as damaged.
  bool IsDataDirectoryGone(const PartitionKey& key);

  const JournalOptions& options_;
  SharedCatalog* const catalog_;
  const std::function<void(const PartitionKey&)> save_;
  BadBlocks bad_blocks_;
  std::atomic<bool> reported_gone_{false};
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_SEGMENTS_DAMAGE_TRACKER_H_
