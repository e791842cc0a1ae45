// File: broker/journal/segments/settler_round.h
//
// The journal is the write-ahead log that all partitions of a data directory share. The *settler* copies batches from
// the journal to the partitions' segments. It works in *rounds*, and this class performs one round. A round writes to
// one partition after another, and the work on one partition is called a *visit*. The round then syncs all these
// partitions at once. Only after that does it update the catalog (the manifest of all segments).
//
// Written bytes become part of a log only when the whole round is synced. The catalog records the valid size of each
// segment. A crash or a truncation during a round leaves extra bytes beyond that size, and they are removed before the
// next write. The bytes within the valid size never change, so a reader never gets a mixture of old and new bytes.
//
// Large writes bypass the page cache (direct_io_appender.h). But if any segment has been read recently, all of the
// round's writes go through the page cache.
//
// The DirectWriter (direct_writer.h) may take over a busy partition, and write its appends straight to its segment. A
// visit to such a partition copies no batches. The visit only writes producer snapshots, and renames or removes the
// files of closed segments.
//
// Only the settler's thread may use a round.
#ifndef QUORATE_BROKER_JOURNAL_SEGMENTS_SETTLER_ROUND_H_
#define QUORATE_BROKER_JOURNAL_SEGMENTS_SETTLER_ROUND_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "base/mutex.h"
#include "broker/journal/catalog/catalog.h"
#include "broker/journal/journal.h"
#include "broker/journal/segments/damage_tracker.h"
#include "broker/journal/segments/log_reader.h"
#include "broker/journal/segments/log_writer.h"
#include "broker/journal/segments/partition_directories.h"
#include "broker/journal/segments/spare_segments.h"

namespace quorate::journal {

// The segment limits of the partitions that don't use the defaults. Thread-safe.
class SegmentLimitsTable {
 public:
  void Set(const PartitionKey& key, const SegmentLimits& limits);
  [[nodiscard]] SegmentLimits Of(const PartitionKey& key) const;
  void Forget(const PartitionKey& key);

 private:
  mutable Mutex mutex_;
  std::map<PartitionKey, SegmentLimits> limits_ QUORATE_GUARDED_BY(mutex_);
};

// Returns the number of segments that the DirectWriter may keep open: an eighth of `open_files`. The DirectWriter and
// the settler together may use half of `open_files`.
inline size_t DirectFilesMax(const JournalOptions& options) {
  return options.direct_bytes == 0 ? 0 : options.open_files / 8;
}

class SettlerRound {
 public:
  // The settler pauses after this many bytes.
  static constexpr uint64_t kStepBytes = 4u << 20;

  // All arguments must outlive the round.
  SettlerRound(const JournalOptions& options, SharedCatalog* catalog, const LogReader* reader, DamageTracker* damage,
               SegmentLimitsTable* limits, SpareSegments* spares)
      : options_(options),
        catalog_(catalog),
        reader_(reader),
        damage_(damage),
        limits_(limits),
        spares_(spares),
        directories_(options.files, options.path),
        may_use_direct_io_(options.direct_io),
        files_max_(FilesLimit()) {}

  // Deletes the directories of removed partitions. A directory that can't be removed is tried again by the next call.
  absl::Status RemoveDirectories();
  // Deletes the directory of a removed log that has this partition's name, so that the partition can use the name.
  absl::Status RemoveEarlierDirectories(const PartitionKey& key);
  absl::Status BeginVisit(const PartitionKey& key);
  // Continues the visit and adds the written bytes to `*step_bytes`. Stops at the visit's end or at kStepBytes.
  absl::Status ContinueVisit(uint64_t* step_bytes);
  // Syncs, and updates the catalog. The object is then empty, ready for the next round.
  absl::Status Finish(uint64_t catalogs_written);
  // Discards the round without syncing, and queues its partitions again.
  void Drop();
  // If the last error came from one partition's directory, drops only that partition's visit and returns its key.
  std::optional<PartitionKey> DropFailedVisit(const absl::Status& error);
  // Call it before work that isn't tied to a partition, such as saving the catalog. If that work fails, DropFailedVisit
  // then doesn't blame the partition that was visited last.
  void LeavePartition() { current_.reset(); }
  // Queues a partition again after its visit has failed or couldn't begin.
  void Requeue(const PartitionKey& key);
  // Lowers the limit on open files when the process is short of descriptors. The limit grows again with each successful
  // round.
  void UseFewerFiles() { files_max_ = std::max<size_t>(files_max_ / 16, 1); }
  // Queues the partitions whose segment files still hold truncated batches, so that their next visits shorten the
  // files. Call it only when no reader is left, because a reader may still use those bytes.
  void QueueTruncatedSegments();

  // The time that visits have spent deleting obsolete files since the last ResetSweepTime.
  [[nodiscard]] absl::Duration sweep_time() const { return sweep_time_; }
  void ResetSweepTime() { sweep_time_ = absl::ZeroDuration(); }

  [[nodiscard]] bool empty() const { return visits_.empty(); }
  [[nodiscard]] size_t size() const { return visits_.size(); }
  [[nodiscard]] bool visiting() const { return visiting_; }
  [[nodiscard]] bool Has(const PartitionKey& key) const;
  [[nodiscard]] bool IsFull() const;
  [[nodiscard]] bool HasPartialVisit() const;

 private:
  // A partition that is being settled in this round.
  struct Visit {
    PartitionKey key;
    std::string topic;
    uint64_t generation = 0;
    bool renamed = false;     // the visit deleted obsolete files or renamed a compaction's output
    bool is_partial = false;  // some batches are left for the next round
    bool is_shared = false;   // the DirectWriter copies the batches and owns the active segment
    bool grants = false;      // hand the partition to the DirectWriter once the round is synced
    std::unique_ptr<LogWriter> writer;
    size_t runs = 0;         // runs (consecutive batches in the journal) settled so far
    uint64_t run_bytes = 0;  // size of those runs
    std::vector<ProducerSnapshot> snapshots;
    std::vector<std::pair<OffsetRange, std::string>> lost;  // runs that were damaged in the journal
  };

  [[nodiscard]] size_t FilesLimit() const {
    return std::max<size_t>(options_.open_files / 2 - DirectFilesMax(options_), 1);
  }
  // Removes the directories for which `is_due` holds. Returns the first error.
  absl::Status RemoveDirectoriesIf(absl::FunctionRef<bool(const Removal&)> is_due);
  // Whether the partition was neither truncated nor removed since the visit began.
  [[nodiscard]] bool IsCurrent(const Visit& visit) const;
  void PrepareSweep(const PartitionKey& key, PartitionLog* log);
  // Returns null if a write of this size should go through the page cache.
  DirectIoQueue* ChooseDirectIo(uint64_t bytes);
  absl::Status SettleRun(Visit* visit, const Run& run);
  absl::Status SettleSnapshots(Visit* visit);
  absl::Status SyncRound();
  static void Apply(Catalog* catalog, Visit* visit, uint64_t catalogs_written);

  const JournalOptions& options_;
  SharedCatalog* const catalog_;
  const LogReader* const reader_;
  DamageTracker* const damage_;
  SegmentLimitsTable* const limits_;
  SpareSegments* const spares_;
  const PartitionDirectories directories_;

  bool may_use_direct_io_;
  std::unique_ptr<DirectIoQueue> direct_io_;  // created when first needed; outlives the writers in visits_

  size_t files_max_;  // limit on the files that a round keeps open
  std::vector<Visit> visits_;
  bool visiting_ = false;                // the last visit isn't finished
  std::optional<PartitionKey> current_;  // the partition whose files are being touched
  bool removal_fails_ = false;           // the last directory removal failed, and that was logged
  uint64_t round_bytes_ = 0;
  size_t round_files_ = 0;  // files that stay open until the round is synced
  absl::Duration sweep_time_;
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_SEGMENTS_SETTLER_ROUND_H_
