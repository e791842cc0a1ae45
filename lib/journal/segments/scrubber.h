// File: journal/segments/scrubber.h
//
// Verifies all segments in the background, so that damage is found before a reader meets it. It also rebuilds damaged
// and missing indexes, and clears damaged ranges that are intact again, as when an operator has put a file back.
//
// A pass reads no faster than JournalOptions::scrub_bytes_per_second, and is followed by a rest. Partitions with known
// damage come first after a start. The work is done on `executor`, which it shares with the settler, in small steps.
#ifndef QUORATE_JOURNAL_SEGMENTS_SCRUBBER_H_
#define QUORATE_JOURNAL_SEGMENTS_SCRUBBER_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "journal/catalog/catalog.h"
#include "journal/journal.h"
#include "journal/segments/damage_tracker.h"
#include "journal/segments/index_audit.h"
#include "journal/segments/log_reader.h"
#include "journal/segments/segment_scanner.h"
#include "journal/segments/settler.h"

namespace quorate::journal {

class Scrubber {
 public:
  // The journal's own; they outlive the scrubber's last task.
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

 private:
  struct Segment {
    uint64_t generation = 0;
    std::string directory;
    std::string path;
    std::unique_ptr<File> log;
    std::unique_ptr<File> index;
    std::unique_ptr<SegmentScanner> scanner;
    std::unique_ptr<IndexAudit> audit;  // null: not all batches are seen
  };

  void Schedule();
  void Step();
  bool NextPartition();  // false: the pass is over
  void NextSegment();
  absl::Status OpenSegment(Segment* segment, SegmentBounds bounds);
  void ScanSegment(uint64_t cost_max);
  void RebuildIndexes();
  [[nodiscard]] bool IsSegmentCurrent() const;

  const JournalOptions& options_;
  const Parts parts_;
  std::atomic<bool> stopping_{false};

  // The executor's thread only.
  std::vector<PartitionKey> urgent_;
  std::optional<PartitionKey> cursor_;  // the last partition of the regular pass
  std::optional<PartitionKey> key_;     // the partition being verified
  Offset verified_to_;
  Offset partition_end_;  // when the partition's turn came; later batches wait for the next pass
  std::optional<Segment> segment_;
  uint64_t cost_ = 0;  // of this step, in bytes
  Instant pass_begun_;
  Instant next_step_;
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_SEGMENTS_SCRUBBER_H_
