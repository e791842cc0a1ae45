// File: broker/journal/segments/scrubber.h
//
// Verifies all segments in the background, so that damage is found before a reader runs into it. It also rebuilds
// damaged and missing indexes. A damaged range may become intact again, for example because an operator has restored a
// file. The scrubber then stops treating the range as damaged.
//
// A pass verifies every partition once, and is followed by a pause. It reads no faster than
// JournalOptions::scrub_bytes_per_second. After startup, partitions with known damage are verified first. The
// interrupted pass then continues, so a broker that restarts often still verifies all its segments.
//
// The work runs in small steps, because the scrubber shares `executor` with the Settler. The Settler copies batches
// from the journal (the shared write-ahead log) into segments.
#ifndef QUORATE_BROKER_JOURNAL_SEGMENTS_SCRUBBER_H_
#define QUORATE_BROKER_JOURNAL_SEGMENTS_SCRUBBER_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/batches/record_batch.h"
#include "broker/journal/catalog/catalog.h"
#include "broker/journal/journal.h"
#include "broker/journal/segments/damage_tracker.h"
#include "broker/journal/segments/log_reader.h"
#include "broker/journal/segments/segment_scanner.h"
#include "broker/journal/segments/settler.h"
#include "quorate/types.h"

namespace quorate::journal {

// Compares a segment's offset index and time index with its batches, and builds replacements for both as it goes.
//
// Calls must come from one thread at a time.
class IndexAudit {
 public:
  // `index` and `time_index` are the files' contents, empty for a missing file.
  IndexAudit(Offset base, uint32_t interval_bytes, std::string index, std::string time_index);

  // Call it once for each batch of the segment, in order.
  void Add(uint64_t position, const wire::BatchHeader& header);
  // Call it after the last batch. Returns true if an index entry matches no batch, or if most entries are missing.
  [[nodiscard]] bool NeedsRebuild() const;
  [[nodiscard]] const std::string& index() const { return index_.rebuilt; }
  // A closed segment's index ends with the largest timestamp, because Kafka takes the segment's age from that entry.
  [[nodiscard]] std::string time_index(bool is_closed) const {
    return is_closed ? time_index_.rebuilt + pending_time_entry_ : time_index_.rebuilt;
  }

 private:
  struct Index {
    std::string stored;
    size_t confirmed = 0;  // length of the prefix of `stored` that matches the batches
    std::string rebuilt = {};
    void Confirm(const std::string& entry);
  };

  const Offset base_;
  const uint64_t interval_bytes_;
  Index index_;
  Index time_index_;
  uint64_t indexed_position_ = 0;
  int64_t max_timestamp_ = -1;
  std::string pending_time_entry_;  // entry for max_timestamp_; added with the next offset index entry
};

class Scrubber {
 public:
  // The journal owns these objects, and they outlive the scrubber's last task.
  struct Parts {
    SharedCatalog* catalog;
    DamageTracker* damage;
    LogReader* reader;
    const Settler* settler;
    Executor* executor;
  };
  Scrubber(const JournalOptions& options, const Parts& parts) : options_(options), parts_(parts) {}

  void Start();
  void Stop() { stopping_ = true; }  // from any thread; no further step begins
  // Stores how far the pass has come. Another thread may call this method once the executor has stopped.
  void SavePosition();

 private:
  struct Segment {
    uint64_t generation = 0;
    std::string directory;
    std::string path;
    std::unique_ptr<File> log;
    std::unique_ptr<File> index;
    std::unique_ptr<SegmentScanner> scanner;
    std::unique_ptr<IndexAudit> audit;  // null if the scan skips a batch, because an audit must see every batch
  };

  struct Position {
    PartitionKey key;
    Offset offset;
    friend bool operator==(const Position&, const Position&) = default;
  };

  [[nodiscard]] std::optional<Position> LoadPosition() const;
  void Schedule();
  void Step();
  bool NextPartition();  // returns false if the pass is over
  void NextSegment();
  absl::Status OpenSegment(Segment* segment, SegmentBounds bounds);
  void ScanSegment(uint64_t cost_max);
  void RebuildIndexes();
  [[nodiscard]] bool IsSegmentCurrent() const;

  const JournalOptions& options_;
  const Parts parts_;
  std::atomic<bool> stopping_{false};

  // Only the executor's thread uses the members below.
  std::vector<PartitionKey> urgent_;
  std::optional<PartitionKey> cursor_;  // the partition that the regular pass visited most recently
  std::optional<PartitionKey> key_;     // the partition being verified
  Offset verified_to_;
  // The partition's log end offset when its scan began. Later batches wait for the next pass.
  Offset partition_end_;
  std::optional<Segment> segment_;
  uint64_t cost_ = 0;  // work done in this step, in bytes
  Instant pass_begun_;
  Instant next_step_;
  std::optional<Position> resume_at_;  // where the regular pass begins after startup
  std::optional<Position> saved_;
  Instant saved_at_;
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_SEGMENTS_SCRUBBER_H_
