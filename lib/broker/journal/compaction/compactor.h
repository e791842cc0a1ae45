// File: broker/journal/compaction/compactor.h
//
// Chooses a partition, runs a compaction pass, and replaces the old segments with the pass's output (K-L40, K-L47).
// Passes run one at a time, the dirtiest log first. A pass runs in small steps, because it shares a thread with the
// settler. The settler copies batches from the journal (the shared write-ahead log) to the segments.
//
// A catalog file is a checkpoint that lists every partition's segments. The two newest catalog files are kept on disk.
// Recovery may start from either file, and replays the journal from there. If that file doesn't list a segment, the
// replay restores the segment's batches from the journal, uncompacted. This would bring back any records that a pass
// has removed from the segment. To prevent this, a pass compacts only segments that both files list.
//
// When the disk is full, the compactor ignores min.cleanable.dirty.ratio. It also closes the active segment, so that
// this segment can be compacted too. The segment wouldn't roll by itself, because appends are refused on a full disk.
//
// A pass discards its unfinished output if the pass fails, or if the partition is truncated during the pass.
//
// Compact may be called from any thread. The work runs on `executor`, which the compactor shares with the settler.
#ifndef QUORATE_BROKER_JOURNAL_COMPACTION_COMPACTOR_H_
#define QUORATE_BROKER_JOURNAL_COMPACTION_COMPACTOR_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "broker/journal/catalog/catalog.h"
#include "broker/journal/compaction/compaction_pass.h"
#include "broker/journal/free_space.h"
#include "broker/journal/journal.h"

namespace quorate::journal {

class Compactor {
 public:
  struct Hooks {
    std::function<uint64_t()> catalogs_written;                        // catalog files written since startup
    std::function<void()> want_catalogs;                               // asks to replace both catalog files soon
    std::function<SegmentLimits(const PartitionKey&)> segment_limits;  // as set by SetSegmentLimits
    std::function<bool(uint64_t bytes)> has_free_space;                // whether the disk has `bytes` to spare
    std::function<CompactionSpace()> space;                            // the disk space that a new pass may use
    std::function<bool(uint64_t bytes, uint64_t floor)> borrow_space;  // reserves disk space for a pass's output
    std::function<void(uint64_t bytes)> give_space_back;
    std::function<bool()> is_disk_full;  // whether appends are refused for lack of space
    std::function<bool(const PartitionKey&)> is_settling;
    std::function<void(const PartitionKey&, Change, Journal::Done)> write;  // writes the change to the journal
    std::function<void(const PartitionKey&, uint64_t generation, OffsetRange, const absl::Status&)> damaged;
    BadBlocks* bad_blocks = nullptr;
  };

  // `options`, `catalog` and `executor` must outlive this object.
  Compactor(const JournalOptions& options, SharedCatalog* catalog, Executor* executor, Hooks hooks);

  // Keeps the newest record of each key in the closed segments, if the log is dirty enough; see Journal::Compact.
  void Compact(const PartitionKey& key, const CompactionLimits& limits, Journal::Done done);
  void Stop() { stopping_ = true; }  // no further step begins
  // Completes all pending requests. Call it only after the executor has stopped running tasks.
  void CompleteAll(const absl::Status& status);

 private:
  struct Request {
    CompactionLimits limits;
    std::vector<Journal::Done> done;
    // The pass ends here at the latest. This limit is set when the request begins to wait for catalog files. Without
    // it, newly closed segments would extend the wait for as long as appends continue.
    Offset end = Offset(INT64_MAX);
  };
  struct Candidate {
    CompactionPass::Job job;
    double dirty = 0;    // the fraction of the job's bytes that isn't compacted yet
    bool known = false;  // both catalog files on disk list the job's dirty segments
    // The job is valid only while the PartitionLog still has these two values.
    uint64_t generation = 0;
    std::vector<OffsetRange> damaged;
  };

  // A partition whose last pass ran out of memory, or ran out of space and replaced nothing. An immediate new pass
  // would fail in the same way.
  struct Postponed {
    absl::Status cause;
    uint64_t room = 0;  // the free bytes that the failed pass had available
    Instant until;
  };

  void Schedule(absl::Duration delay);
  void Step();
  void Begin();
  [[nodiscard]] bool Claim(const Candidate& candidate);
  void MarkClosedSegments(const PartitionKey& key);
  void CloseLastSegment(const PartitionKey& key);
  [[nodiscard]] std::optional<Candidate> Examine(const PartitionKey& key, const Request& request,
                                                 bool is_disk_full) const;
  void WriteChange();
  void OnWritten(const absl::Status& status);
  [[nodiscard]] bool IsCurrent() const;
  void Finish(const absl::Status& status);
  void Postpone(const absl::Status& cause);
  void Complete(const PartitionKey& key, const absl::Status& status);

  const JournalOptions& options_;
  SharedCatalog* const catalog_;
  Executor* const executor_;
  const Hooks hooks_;
  std::atomic<bool> stopping_{false};

  // Only the executor's thread uses the members below.
  std::map<PartitionKey, Request> requests_;
  std::map<PartitionKey, Postponed> postponed_;
  Instant next_report_;  // the earliest time to log the next out-of-space message
  bool scheduled_ = false;
  PartitionKey key_;                      // the partition of the running pass
  uint64_t number_ = 0;                   // the number of the running pass
  uint64_t room_ = 0;                     // the disk space that the running pass may use
  bool has_replaced_ = false;             // the running pass has replaced a segment, so a retry is worthwhile
  std::function<bool()> permitted_;       // CompactionLimits::permitted of the running pass
  std::unique_ptr<CompactionPass> pass_;  // null if no pass is running
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_COMPACTION_COMPACTOR_H_
