// File: journal/segments/repairer.h
//
// Fills a damaged range with another replica's batches. It writes a new segment beside the damaged one: the intact
// batches before the range, the new batches, and the intact batches after the range. One journal entry then swaps the
// segments, as after a compaction. The log doesn't change before that entry is written, so a failed repair has no
// effect.
//
// A long range arrives in several calls. The repairer finishes the new segment when a call reaches the end of the
// damage, or the end of the old segment. It also finishes the segment if the next call doesn't arrive in time. The
// repairer works on one segment at a time, in small steps. Between the steps, the Settler gets to copy batches from the
// journal (the shared write-ahead log) into segments.
//
// Repair may be called from any thread. The work runs on `executor`, which the repairer shares with the settler.
#ifndef QUORATE_JOURNAL_SEGMENTS_REPAIRER_H_
#define QUORATE_JOURNAL_SEGMENTS_REPAIRER_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "journal/catalog/catalog.h"
#include "journal/journal.h"
#include "journal/segments/damage_tracker.h"
#include "journal/segments/settler.h"

namespace quorate::journal {

class Repairer {
 public:
  // The objects that these pointers refer to must outlive the repairer.
  struct Parts {
    SharedCatalog* catalog = nullptr;
    DamageTracker* damage = nullptr;
    Settler* settler = nullptr;
    Executor* executor = nullptr;
    std::function<bool(uint64_t bytes)> has_free_space;                     // whether `bytes` fit on the disk
    std::function<void(const PartitionKey&, Change, Journal::Done)> write;  // writes a change to the journal
  };
  Repairer(const JournalOptions& options, Parts parts);
  ~Repairer();

  // Fills the damaged offsets in `range` with another replica's batches; see Journal::Repair.
  void Repair(const PartitionKey& key, OffsetRange range, std::vector<BufferSlice> batches, Journal::OffsetDone done);
  void Stop() { stopping_ = true; }  // no further step begins
  // Completes all pending calls. Call it when nothing runs on the executor any more.
  void CompleteAll(const absl::Status& status);

 private:
  struct Call {
    PartitionKey key;
    OffsetRange range;
    std::vector<BufferSlice> batches;
    Journal::OffsetDone done;
  };
  class Rewrite;
  enum class Phase { kBefore, kPatch, kAfter, kCommit, kCommitting };

  void Schedule(absl::Duration delay);
  void Step();
  absl::Status Begin(const Call& call);
  // Both return how long the next step should wait.
  absl::StatusOr<absl::Duration> Advance();
  absl::StatusOr<absl::Duration> TakeNextCall();
  absl::Status Commit();
  [[nodiscard]] bool IsCurrent() const;
  void Finish(const absl::Status& status);

  const JournalOptions& options_;
  const Parts parts_;
  std::atomic<bool> stopping_{false};

  // Only the executor's thread uses the members below.
  std::deque<Call> calls_;
  Executor::TimerId timer_ = Executor::kNoTimer;
  std::unique_ptr<Rewrite> rewrite_;  // null if no repair is running; the fields below are then unused
  Phase phase_ = Phase::kBefore;
  PartitionKey key_;
  uint64_t number_ = 0;  // the value of PartitionLog::pass that identifies this repair
  // Recovery must not replay the old segment's batches after the swap. It starts from one of the two newest catalog
  // files (checkpoints), and replays every batch that is missing from that file. So the swap waits until both files
  // list the old segment. That is the case once Settler::catalogs_written() reaches this value.
  uint64_t catalogs_needed_ = 0;
  Instant continue_by_;
  Journal::OffsetDone last_done_;  // callback of the call that completed the range
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_SEGMENTS_REPAIRER_H_
