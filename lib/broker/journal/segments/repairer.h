// File: broker/journal/segments/repairer.h
//
// Repairs a partition's log with another replica's batches.
//
// Terms:
//   - A damaged range is a range of offsets whose batches can't be read.
//   - The journal is the write-ahead log that all partitions of a data directory share.
//   - The settler copies batches from the journal into the partitions' segments.
//   - The catalog lists all segments. It is saved to a file from time to time, as a checkpoint for recovery.
//
// The repairer writes a new segment beside the old, damaged segment. First it copies the intact batches before the
// damaged range. Then it adds the other replica's batches, and copies the intact batches after the range. Finally, one
// journal entry swaps the two segments. The log doesn't change before the swap, so a failed repair has no effect.
//
// The batches for a long range arrive in several Repair calls. The repairer finishes the new segment when a call
// reaches the end of the damage or of the old segment. It also finishes the new segment if the next call doesn't arrive
// in time.
//
// Any thread may call Repair. The work runs on `executor`, which the repairer shares with the settler. The repairer
// works on one segment at a time. It takes small steps, so that the settler can run between them.
#ifndef QUORATE_BROKER_JOURNAL_SEGMENTS_REPAIRER_H_
#define QUORATE_BROKER_JOURNAL_SEGMENTS_REPAIRER_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "broker/journal/catalog/catalog.h"
#include "broker/journal/journal.h"
#include "broker/journal/segments/damage_tracker.h"
#include "broker/journal/segments/settler.h"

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
  // Completes all pending calls. Call this method only after the executor has stopped running tasks.
  void CompleteAll(const absl::Status& status);

 private:
  struct Call {
    PartitionKey key;
    OffsetRange range;
    std::vector<BufferSlice> batches;
    Journal::OffsetDone done;
  };
  class Rewrite;
  // In order: copy the batches before the damage, add the other replica's batches, copy the batches after the damage,
  // wait until the swap is allowed, and wait until the swap is durable.
  enum class Phase { kBefore, kPatch, kAfter, kCommit, kCommitting };

  void Schedule(absl::Duration delay);
  void Step();
  absl::Status Begin(const Call& call);
  // Advance and TakeNextCall return the delay before the next step.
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
  // The repairer delays the swap until Settler::catalogs_written() reaches this value. By then, the two newest catalog
  // files both list the old segment. After a crash, recovery loads one of these two files and replays the journal,
  // including the swap. The swap can replace the old segment only if the loaded file lists it.
  uint64_t catalogs_needed_ = 0;
  Instant continue_by_;            // when the repairer stops waiting for the next call, or for the catalog files
  Journal::OffsetDone last_done_;  // callback of the call that completed the range
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_SEGMENTS_REPAIRER_H_
