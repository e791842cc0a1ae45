// File: broker/journal/segments/settler.h
//
// The *journal* is the write-ahead log that all partitions of a data directory share. The *settler* copies batches from
// the journal into the partitions' segments, so that the journal can reuse its space. To *settle* a batch means
// to copy it in this way. A batch is *due* when it is time to settle it.
//
// The *catalog* lists the segments of every partition. The settler regularly saves the catalog to a file, so that a
// restart has little to replay.
//
// The settler works in *steps* of a few MiB. It works no faster than necessary, because its writes slow down every
// flush of the journal. A *visit* settles batches of one partition. A *round* visits several partitions and then syncs
// them together. This class decides when to write, and SettlerRound does the writing.
//
// The settler first visits the partition whose oldest batch has waited longest. For a quiet partition, a visit copies
// all waiting batches, to keep the number of writes low. For a busy partition, a visit copies only the batches of one
// journal segment (one of the journal's files), to free the journal's space gradually.
//
// Even a visit that copies little has to open and sync files, so visiting many partitions is expensive. If many
// partitions are queued and none of them is urgent, the settler spreads out the work: it *rests* between rounds.
//
// The work runs on `executor`. Any thread may call a public method, unless the method's comment says otherwise.
#ifndef QUORATE_BROKER_JOURNAL_SEGMENTS_SETTLER_H_
#define QUORATE_BROKER_JOURNAL_SEGMENTS_SETTLER_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "base/mutex.h"
#include "base/retry.h"
#include "broker/journal/catalog/catalog.h"
#include "broker/journal/catalog/catalog_file.h"
#include "broker/journal/journal.h"
#include "broker/journal/segments/damage_tracker.h"
#include "broker/journal/segments/log_reader.h"
#include "broker/journal/segments/settler_round.h"
#include "broker/journal/wal/journal_segments.h"

namespace quorate::journal {

// Returns true for errors that don't indicate a failing disk, such as a missing file, a denied permission or a full
// disk. The settler can retry after such an error, because the batches are safe in the journal.
bool IsWorthRetrying(const absl::Status& error);

// Tracks the partitions that can't settle because of a problem with their own directory, such as wrong permissions. The
// settler takes such a partition out of its queue, and retries after a backoff. Meanwhile, the partition's batches stay
// in the journal. The journal refuses new appends to the partition, because stuck batches could eventually fill the
// journal.
//
// Any thread may call Check. Only the settler's thread may call the other methods.
class UnusableDirectories {
 public:
  // `options` and `catalog` must outlive this object.
  UnusableDirectories(const JournalOptions& options, SharedCatalog* catalog) : options_(options), catalog_(catalog) {}

  // Records that the partition failed to settle. The caller must have requeued the partition. Only a repeated failure
  // takes the partition out of the queue. The first failure may just mean a missing directory, which the next attempt
  // recreates.
  void OnFailure(const PartitionKey& key, const absl::Status& cause);
  // Forgets the partitions that have settled or are gone. Returns true if appends to any of them were being refused.
  bool ForgetSettled();
  // Queues the partitions whose backoff ends at or before `until`.
  void RetryDue(Instant until);

  [[nodiscard]] bool empty() const { return !any_; }
  // OK if the partition may take batches.
  [[nodiscard]] absl::Status Check(const PartitionKey& key) const;
  [[nodiscard]] absl::Status CheckAll() const;

 private:
  struct Failure {
    Backoff backoff{absl::Seconds(1), absl::Seconds(8)};
    Instant retry_at = Instant::Infinite();  // infinite while the partition is in the settler's queue
  };

  const JournalOptions& options_;
  SharedCatalog* const catalog_;
  std::map<PartitionKey, Failure> failures_;
  std::atomic<bool> any_{false};  // failures_ isn't empty; appends read it without the lock

  mutable Mutex mutex_;
  std::map<PartitionKey, absl::Status> refusals_ QUORATE_GUARDED_BY(mutex_);
};

class Settler {
 public:
  struct Hooks {
    std::function<uint64_t()> durable_end;            // returns the position up to which the journal is durable
    std::function<void()> freed;                      // called when the journal may have space again
    std::function<void(const absl::Status&)> failed;  // called when the disk has returned an error
    std::function<void()> touch;                      // appends an empty entry to advance the journal's position
    // While the disk is full, the settler doesn't rest, because it may free space by deleting obsolete files.
    std::function<bool()> is_disk_full = nullptr;
    std::function<bool()> is_journal_full = nullptr;  // whether appends must wait for journal space
  };

  // The objects that the pointers refer to must outlive the settler. `catalogs` lists the catalogs on disk.
  Settler(const JournalOptions& options, JournalSegments* segments, SharedCatalog* catalog, LogReader* reader,
          DamageTracker* damage, Executor* executor, Hooks hooks, std::vector<WrittenCatalog> catalogs);

  // Signals that the journal has new data. The call is cheap. Without new data, the settler sleeps.
  void Wake();
  void WakeNow();  // runs a step at once, because a partition has asked to bypass the journal
  void Stop();     // no further step begins
  void SetSegmentLimits(const PartitionKey& key, const SegmentLimits& limits) { limits_.Set(key, limits); }
  [[nodiscard]] SegmentLimits LimitsOf(const PartitionKey& key) const { return limits_.Of(key); }
  // See SettlerRound. Only the settler's thread may call it.
  absl::Status RemoveEarlierDirectories(const PartitionKey& key) { return round_.RemoveEarlierDirectories(key); }
  SpareSegments& spares() { return spares_; }
  void OnSegmentLimitsSet() {
    waits_for_limits_ = false;
    Wake();
  }
  // Signals that a caller wants to append. The signal matters only at startup, when the settler normally copies no
  // batches until OnSegmentLimitsSet is called. If a full journal blocks the append, the settler starts copying at once
  // to free space, although some segment limits may still be unknown.
  void OnAppendWanted() {
    if (waits_for_limits_) is_append_wanted_ = true;
  }
  // Returns the number of catalog files written since startup. Only the executor's thread may call this method.
  [[nodiscard]] uint64_t catalogs_written() const { return catalogs_written_; }
  // The disk keeps the two newest catalog files. This method asks the settler to replace both of them. Only the
  // executor's thread may call it.
  void WantCatalogs();
  [[nodiscard]] bool IsSettling(const PartitionKey& key) const { return round_.Has(key); }  // executor's thread only
  void SettleSoon();    // executor's thread only; settles the journal's current batches, whatever their age
  void SaveCatalogs();  // like WantCatalogs, but callable from any thread
  // Deletes a partition's directory before the journal records the removal. Use this method when the disk is too full
  // for the journal to write.
  void RemoveEarly(const PartitionKey& key);
  // Returns true in two cases. Either the last step failed for a transient reason, such as a full disk. Or partitions
  // with unusable directories occupy more than half of the journal. In both cases, the settler retries by itself.
  [[nodiscard]] bool stalled() const { return stalled_; }
  // Returns the settler's recent throughput, or 0 if it is unknown. The measured time excludes deliberate delays.
  [[nodiscard]] double bytes_per_second() const { return bytes_per_second_; }
  // Returns an error if a problem with the partition's own directory prevents settling.
  [[nodiscard]] absl::Status CheckDirectory(const PartitionKey& key) const { return unusable_.Check(key); }
  [[nodiscard]] absl::Status CheckDirectories() const { return unusable_.CheckAll(); }
  // Settles as many batches as possible within `limit`, so that the next start has little to read. Set `is_last` if the
  // journal stops after this call. The settler can then remove truncated batches from the segment files, because no
  // reader is left.
  void SettleAll(absl::Duration limit, Journal::Done done, bool is_last = true);

 private:
  // A sample of the journal's position. The samples tell the settler how old a batch is.
  struct Tick {
    Instant when;
    uint64_t position = 0;  // the journal's position at that time
  };

  void Schedule(absl::Duration delay);
  void Step();
  absl::Status Work();
  void OnError(absl::Status error);
  // A journal segment is pinned if it holds batches of a partition that can't settle. The settler can't free a pinned
  // segment. This method returns an error if more than half of the journal is pinned.
  [[nodiscard]] absl::Status CheckPinned() const;
  void SetStalled(const absl::Status& cause);  // an OK status ends the stall
  [[nodiscard]] bool NeedsSpace() const;       // whether a full disk or a full journal is blocking appends
  void TakeTick();
  void MeasureRate(Instant now);
  // Whether the journal is so full that even new batches are due.
  [[nodiscard]] bool IsFilling(const Catalog& catalog) const;
  [[nodiscard]] bool IsUrgent() const;  // whether IsFilling or HasMuchExpired holds
  // Whether expired segments take so much disk space that their files must be deleted without the usual wait.
  [[nodiscard]] bool HasMuchExpired(const Catalog& catalog) const;
  [[nodiscard]] bool IsDue(const Catalog& catalog, uint64_t position) const;
  // Returns the delay before the next step. The delay keeps the settler only a little faster than the appends.
  [[nodiscard]] absl::Duration PacingDelay(Instant begun) const;
  [[nodiscard]] absl::Duration SweepPause() const;  // the pause after this step's deletions
  // Returns true if the settler may rest between rounds: many partitions are queued, but none of them is urgent.
  [[nodiscard]] bool MayRest() const;
  [[nodiscard]] absl::Duration RestAfter(size_t visits, absl::Duration taken) const;
  // Returns the next partition to settle, or nullopt if no batch needs settling yet.
  std::optional<PartitionKey> NextPartition();
  absl::Status FinishRound();

  // Whether it is time to free the fully settled journal segments. The settler must first replace both catalog files on
  // disk, because it can't free a segment while either file refers to that segment.
  [[nodiscard]] bool MustFree() const;
  [[nodiscard]] bool CatalogIsDue(bool is_wanted);
  absl::Status WriteNewCatalog();
  [[nodiscard]] bool IsOutOfTime() const;  // whether SettleAll is running and has reached its time limit
  void FinishAll(absl::Status status);

  const JournalOptions& options_;
  JournalSegments* const segments_;
  SharedCatalog* const catalog_;
  LogReader* const reader_;
  Executor* const executor_;
  const Hooks hooks_;

  SegmentLimitsTable limits_;
  SpareSegments spares_;
  UnusableDirectories unusable_;
  std::atomic<bool> awake_{false};           // a step is running or scheduled
  std::atomic<bool> waits_for_tick_{false};  // the settler is between rounds, and a timer will start the next step
  std::atomic<double> bytes_per_second_{0};
  std::atomic<bool> stopping_{false};
  std::atomic<bool> save_catalogs_{false};
  std::atomic<bool> stalled_{false};
  // While this is set, the settler copies batches only if SettleSoon or SettleAll asks for it.
  std::atomic<bool> waits_for_limits_{options_.waits_for_segment_limits};
  std::atomic<bool> is_append_wanted_{false};

  // Only the executor's thread uses the members below.
  Executor::TimerId timer_ = Executor::kNoTimer;  // timer of the next step
  std::vector<WrittenCatalog> catalogs_;          // on disk, oldest first
  std::deque<Tick> ticks_;
  SettlerRound round_;
  uint64_t step_bytes_ = 0;
  size_t rests_after_ = 0;             // the last round's number of visits if a rest must follow; otherwise 0
  std::optional<Instant> busy_since_;  // start of the busy period that MeasureRate measures next
  double measured_bytes_ = 0;
  double measured_seconds_ = 0;
  bool offline_ = false;
  std::optional<Instant> hurry_until_;  // set by SettleAll; while set, all batches are due
  uint64_t due_below_ = 0;              // set by SettleSoon: batches below this journal position are due
  int catalogs_wanted_ = 0;             // how many catalog files to write even if little has changed
  uint64_t catalogs_written_ = 0;
  uint64_t touched_at_ = 0;  // the journal's end at the last call of hooks_.touch
  Journal::Done all_done_;
  bool is_last_ = false;  // the journal stops after the current SettleAll
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_SEGMENTS_SETTLER_H_
