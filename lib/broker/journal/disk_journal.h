// File: broker/journal/disk_journal.h
//
// The journal of one data directory. The journal is the write-ahead log that all the directory's partitions share.
//
// A call is a request to the journal, such as Append or Truncate. DiskJournal checks each call and queues it
// (wal/write_queue.h). The thread `quorate-journal` writes the queued calls to disk (wal/write_loop.h).
//
// The Settler then copies ("settles") the durable batches from the journal into the partitions' segment files. It runs
// on the thread `quorate-settle`. The appends of a busy partition may instead go straight to its segment. Such appends
// are called direct writes.
//
// The newest batches stay in an in-memory cache, called the tail. The `quorate-read` threads read older batches from
// disk. Each of these threads serves one queue of reads, called a lane (segments/log_reader.h).
#ifndef QUORATE_BROKER_JOURNAL_DISK_JOURNAL_H_
#define QUORATE_BROKER_JOURNAL_DISK_JOURNAL_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/journal/catalog/catalog.h"
#include "broker/journal/compaction/compactor.h"
#include "broker/journal/free_space.h"
#include "broker/journal/journal.h"
#include "broker/journal/move/source_log.h"
#include "broker/journal/segments/damage_tracker.h"
#include "broker/journal/segments/log_reader.h"
#include "broker/journal/segments/repairer.h"
#include "broker/journal/segments/scrubber.h"
#include "broker/journal/segments/settler.h"
#include "broker/journal/segments/stray_copy.h"
#include "broker/journal/wal/journal_segments.h"
#include "broker/journal/wal/purger.h"
#include "broker/journal/wal/recovery.h"
#include "broker/journal/wal/write_loop.h"
#include "broker/journal/wal/write_queue.h"

namespace quorate::journal {

class DiskJournal final : public Journal {
 public:
  static absl::StatusOr<std::unique_ptr<DiskJournal>> Open(JournalOptions options);
  ~DiskJournal() override;
  DiskJournal(const DiskJournal&) = delete;
  DiskJournal& operator=(const DiskJournal&) = delete;

  [[nodiscard]] std::vector<KnownPartition> Partitions() const override;
  [[nodiscard]] std::vector<DirectoryState> Directories() const override;
  [[nodiscard]] bool Has(PartitionKey key) override;
  [[nodiscard]] bool IsOffline(PartitionKey /*key*/) const override { return is_offline(); }
  [[nodiscard]] std::vector<OffsetRange> DamagedRanges(PartitionKey key) const override;
  [[nodiscard]] std::optional<int64_t> LastBrokerEpoch() const override;

  void Create(PartitionKey key, std::string topic, Done done) override;
  void Remove(PartitionKey key, Done done) override;
  void Append(std::vector<PartitionAppend> appends, Done done) override;
  void StartEpoch(PartitionKey key, Epoch epoch, Done done) override;
  void AdvanceLogStart(PartitionKey key, Offset start, Done done) override;
  void Truncate(PartitionKey key, Offset offset, OffsetDone done) override;
  void Reset(PartitionKey key, Offset offset, Done done) override;
  void SaveProducerSnapshot(PartitionKey key, Offset offset, std::string snapshot, Done done) override;
  void SetBrokerEpoch(int64_t broker_epoch, Done done) override;
  void Flush(Done done) override;
  void RaiseWatermark(PartitionKey key, Offset high_watermark) override;
  void Retain(PartitionKey key, RetentionLimits limits, OffsetDone done) override;
  [[nodiscard]] CompactionState CompactionOf(PartitionKey key) const override;
  void RaisePurged(PartitionKey key, Offset offset, Done done) override;
  void Compact(PartitionKey key, CompactionLimits limits, Done done) override;
  void SetSegmentLimits(PartitionKey key, SegmentLimits limits) override;
  void OnSegmentLimitsSet() override;
  void Repair(PartitionKey key, OffsetRange range, std::vector<BufferSlice> batches, OffsetDone done) override;
  void Import(PartitionKey key, const CopiedLog& log, Done done) override;

  std::optional<std::vector<BufferSlice>> ReadTail(PartitionKey key, Offset from, size_t max_bytes) override;
  void Read(PartitionKey key, Offset from, size_t max_bytes, ReadDone done) override;
  void Open(PartitionKey key, StateDone done) override;
  [[nodiscard]] std::vector<LogPart> Parts(PartitionKey key) const override;
  void SeekTime(PartitionKey key, Offset from, int64_t timestamp, OffsetDone done) override;

  [[nodiscard]] bool HasQueueSpace() const override;
  [[nodiscard]] bool HasQueueSpaceFor(PartitionKey /*key*/) const override { return HasQueueSpace(); }
  void WhenQueueSpace(Task ready) override;
  [[nodiscard]] absl::Status CheckAppend() const override;
  [[nodiscard]] std::vector<HealthProblem> Problems() const override;
  [[nodiscard]] absl::Duration WriteAge() const override { return queue_.WriteAge(); }
  void AllowReserve(PartitionKey key) override;
  [[nodiscard]] absl::Status CheckAppendTo(PartitionKey key) const override;
  void CopyAside(PartitionKey key, std::string topic, OffsetRange range, PathDone done) override;
  void SetAside(std::vector<PartitionKey> keys, Done done) override;
  void SweepStrays(StrayVisitor is_due, Done done) override;
  absl::Status Move(PartitionKey key, absl::string_view path) override;
  void SetDirectoryPolicy(DirectoryPolicy /*policy*/) override {}  // a sole directory leaves nothing to choose
  void Settle(absl::Duration limit, Done done) override;

  // ---- For RoutingJournal and its moves ----
  // These two run the functions of move/source_log.h on a read lane.
  void ReadExcerpt(PartitionKey key, Offset from, size_t max_bytes,
                   absl::AnyInvocable<void(absl::StatusOr<LogExcerpt>) &&> done);
  void ReadFinalState(PartitionKey key, Offset copied_to, absl::AnyInvocable<void(absl::StatusOr<FinalState>) &&> done);
  // Accounts for `bytes` that a move is about to write. Fails unless `needed` bytes fit beside the reserve. May block.
  absl::Status TakeSpace(uint64_t bytes, uint64_t needed);
  [[nodiscard]] std::string TopicOf(const PartitionKey& key) const;  // empty until the partition is on disk
  [[nodiscard]] SegmentLimits SegmentLimitsOf(const PartitionKey& key) const { return settler_->LimitsOf(key); }
  // Takes the directory offline, as a failed write does. All later calls fail.
  void GoOffline(const absl::Status& cause);
  // Erases the stored broker epoch, because a log may be outdated. Call it before any other thread uses the journal.
  void RevokeProof();

  [[nodiscard]] DirectoryId directory_id() const { return options_.directory_id; }
  [[nodiscard]] const std::string& path() const { return options_.path; }
  [[nodiscard]] bool is_offline() const { return loop_.is_offline(); }
  // Returns true if the partition exists, or if its removal isn't on disk yet.
  [[nodiscard]] bool Knows(const PartitionKey& key) const { return queue_.Knows(key); }
  // Stops the threads and completes all pending calls. Returns true if any call was pending.
  //
  // A call that is queued after Close stays pending until you run Close again. The destructor runs Close only if Close
  // has never run before.
  bool Close();

 private:
  static constexpr int64_t kNoEpoch = -1;

  DiskJournal(JournalOptions options, std::unique_ptr<JournalSegments> segments, RecoveredJournal state);

  // Returns an error in three cases:
  // * The disk is full.
  // * The journal is full, and the settler is stuck.
  // * The directory of one of the partitions is unusable.
  [[nodiscard]] absl::Status FindObstacle(const std::vector<PartitionAppend>& appends) const;
  // Returns an error if the journal is offline or can't make progress. The error applies to every partition, even to
  // those that may use the disk's reserved space (AllowReserve).
  [[nodiscard]] absl::Status CheckWriter() const;
  void WriteBrokerEpoch(int64_t broker_epoch, Done done);
  // Stops all direct writes, and then calls Settler::SettleAll.
  void SettleAll(absl::Duration limit, Done done, bool is_last);

  // Runs `work` on the lane's thread, and passes the result to `done`.
  template <typename Callback, typename Work>
  void RunOnReader(size_t lane, Callback done, Work work);
  // Reads batches from the disk. If the disk has no batch at or after `from`, reads from memory instead. This method
  // runs on the lane's thread.
  absl::StatusOr<std::vector<BufferSlice>> ReadAnywhere(size_t lane, const PartitionKey& key, Offset from,
                                                        size_t max_bytes);

  Compactor::Hooks CompactorHooks();
  void SaveDamage(const PartitionKey& key);
  // Gives the partition's directory the suffix "-stray", which marks a partition that is no longer assigned to this
  // broker. Fails if the partition still has data in the journal. Runs on the settler's thread.
  absl::Status MoveAside(const PartitionKey& key);
  void ContinueCopy(std::shared_ptr<StrayCopy> copy, PathDone done);
  absl::Status CopySome(size_t lane, StrayCopy& copy);

  const JournalOptions options_;
  std::optional<int64_t> last_broker_epoch_;  // a packed Proof
  std::unique_ptr<JournalSegments> segments_;
  SharedCatalog catalog_;

  WriteQueue queue_;
  std::atomic<int64_t> broker_epoch_{kNoEpoch};  // the last value passed to SetBrokerEpoch
  const std::unique_ptr<FreeSpace> space_;

  DamageTracker damage_;
  LogReader reader_;
  std::unique_ptr<Executor> read_executor_;  // serves reads near the log end (kNearLane)
  std::array<std::unique_ptr<Executor>, kFarLanes> far_executors_;
  std::unique_ptr<Executor> settle_executor_;
  std::unique_ptr<Executor> executor_;
  WriteLoop loop_;
  std::unique_ptr<Settler> settler_;
  std::unique_ptr<Compactor> compactor_;
  std::unique_ptr<Repairer> repairer_;
  std::unique_ptr<Scrubber> scrubber_;
  std::unique_ptr<Purger> purger_;
  bool is_closed_ = false;
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_DISK_JOURNAL_H_
