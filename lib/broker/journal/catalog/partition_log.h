// File: broker/journal/catalog/partition_log.h
//
// The durable state of one partition: offsets, epochs, segments, and the batches that are still in the journal.
// PartitionLog has a method for each kind of change to this state. Recovery replays the journal through the same
// methods, and so reaches the same state.
//
// The journal is the write-ahead log that all partitions share. A background writer, the settler, copies batches from
// the journal to the segments. A batch that has been copied has "settled". A "sweep" deletes everything in the
// partition's directory that this state doesn't list.
//
// These types do no locking; their owner must synchronize access.
#ifndef QUORATE_BROKER_JOURNAL_CATALOG_PARTITION_LOG_H_
#define QUORATE_BROKER_JOURNAL_CATALOG_PARTITION_LOG_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "broker/journal/catalog/change.h"
#include "broker/journal/journal.h"
#include "broker/journal/segments/log_segment.h"
#include "broker/journal/segments/segment_scanner.h"
#include "quorate/types.h"

namespace quorate::journal {

// Consecutive batches in the journal.
struct Run {
  uint64_t position = 0;  // journal position of the first byte
  uint64_t bytes = 0;
  Offset first;
  Offset last;                    // a truncation lowers this offset, but `bytes` still includes the truncated batches
  int64_t newest_ms = INT64_MAX;  // upper bound on the batches' timestamps, or INT64_MAX if unknown; not persisted
  friend bool operator==(const Run& a, const Run& b) {
    return a.position == b.position && a.bytes == b.bytes && a.first == b.first && a.last == b.last;
  }
};

struct ProducerSnapshot {
  Offset offset;
  uint64_t position = 0;  // position in the journal; 0 once the snapshot is in the file OFFSET.note
  uint32_t bytes = 0;
  friend bool operator==(const ProducerSnapshot&, const ProducerSnapshot&) = default;
};

// A summary of the batches of one append.
struct BatchesSummary {
  Offset first;
  Offset last;
  uint64_t bytes = 0;
  std::vector<EpochStart> epochs;  // the first batch's leader epoch, and each later change of epoch
  int64_t newest_ms = -1;          // the largest timestamp; -1 if there is none
};

struct Extent;  // extent.h

struct PartitionLog {
  std::string topic;
  uint64_t as_of = 0;  // this state already includes the journal entries below this position
  Offset start;
  Offset high_watermark;
  Offset end;
  std::vector<EpochStart> epochs;
  std::vector<LogSegment> segments;
  std::vector<Run> runs;
  std::vector<ProducerSnapshot> snapshots;
  bool sweep = false;  // the directory needs a sweep: it may hold files or bytes that this struct doesn't list
  std::string damage;  // describes the corruption, with file and offset; empty if none is known
  std::vector<OffsetRange> damaged;  // the offsets that can't be read; sorted and disjoint
  Offset cleaned_to;                 // compaction left no duplicate keys below this offset
  // Set if the leader epoch has decreased from one batch to the next. `epochs` is then wrong for some batches.
  bool epochs_fell = false;
  Offset purged_to{0};  // see CompactionState; while the log is being copied, it may lie above `end`

  // ---- In memory only ----
  // This number changes whenever segments or runs are removed. Code that reads or copies batches checks the number
  // before and after its work. If the number has changed, the batches may be gone.
  uint64_t generation = 0;
  // The lowest offset whose batches were truncated or rewritten since a move last read the log (move/source_log.h).
  Offset changed_from = kNoOffset;
  // The first time that the settler handles a partition after startup, it checks the partition's directory. It removes
  // any bytes that a crash left behind, and then sets this flag. Clearing the flag makes the settler check again.
  bool settled_before = false;
  bool roll = false;  // the next batch that settles starts a new segment
  // A segment file still holds truncated batches. The file isn't shortened yet, because a reader may still be using
  // those bytes.
  bool truncate_later = false;
  // Set while a truncation is being written to the journal. The truncation's journal entry says at which byte to cut a
  // segment. No batch may settle meanwhile, because settling changes the segments and would make the entry out of date.
  bool truncating = false;
  bool queued = false;     // the partition is in the settler's queue
  bool unusable = false;   // the settler's last attempt to use the directory failed (UnusableDirectories)
  bool unmounted = false;  // the last DamageTracker::CheckMounted failed
  uint64_t pass = 0;       // identifies the running compaction or repair; a truncation resets it to 0
  // The DirectWriter writes a busy partition's appends straight to the active segment, bypassing the journal. This flag
  // is set while the DirectWriter waits for the settler to hand over that segment.
  bool wants_direct = false;
  // Set while appends bypass the journal. The DirectWriter then takes over the settler's work: it writes the active
  // segment, and settles any batches that are still in `runs`.
  bool direct = false;

  // ---- Changes ----
  void Append(const BatchesSummary& batches, uint64_t position, Offset watermark);
  void Extend(const Extent& extent, Offset watermark);  // like Append, for batches that have bypassed the journal
  void RaiseWatermark(Offset watermark);
  void StartEpoch(Epoch epoch, Offset first);
  void AdvanceLogStart(Offset offset);
  void Truncate(const Change& change);
  void Reset(Offset offset);
  void Replace(const Change& change);
  void Import(const Change& change);
  void AddSnapshot(const ProducerSnapshot& snapshot);
  // Both return whether the damaged ranges have changed.
  bool MarkDamaged(OffsetRange range, absl::string_view description);
  bool ClearDamage(OffsetRange range);

  // ---- Queries ----
  // Returns true if the log has never had a record. An unused log may still have leader epochs.
  [[nodiscard]] bool IsUnused() const { return end == Offset(0) && segments.empty() && runs.empty(); }
  // Returns the log's parts on disk, oldest first. A part is a segment or a group of adjacent runs.
  [[nodiscard]] std::vector<LogPart> Parts() const;
  [[nodiscard]] uint64_t TotalBytes() const;
  [[nodiscard]] uint64_t RunBytes() const;              // size of the batches that are still in the journal
  [[nodiscard]] Offset SegmentEnd(size_t index) const;  // the first offset of the next segment or run, or else `end`
  [[nodiscard]] uint64_t OldestPosition() const;        // the oldest journal position still needed, or UINT64_MAX
  [[nodiscard]] Offset UndamagedEnd() const { return damaged.empty() ? end : damaged.front().begin; }
  [[nodiscard]] Epoch LastBatchEpoch() const;  // returns -1 if there is no batch
  // Returns the bounds of the last segment that begins at or below `offset`. If all segments begin above `offset`, uses
  // the first segment. The log must have at least one segment.
  [[nodiscard]] SegmentBounds BoundsAt(Offset offset) const;
  // The newest producer snapshot at or below the end, or null if there is none.
  [[nodiscard]] const ProducerSnapshot* NewestSnapshot() const;

 private:
  void DropUselessSnapshots();
};

// Applies retention (K-L33, K-L34), and returns the new log start offset. Whole segments are dropped, oldest first,
// until the oldest remaining segment is within `limits`. Only segments below the high watermark are dropped.
Offset StartAfterRetention(const PartitionLog& log, const RetentionLimits& limits, Offset high_watermark,
                           int64_t now_ms, Instant now);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_CATALOG_PARTITION_LOG_H_
