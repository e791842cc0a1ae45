// File: broker/journal/wal/write_queue.h
//
// The journal is the write-ahead log that all partitions of a data directory share. A call is one request to the
// journal, such as an append. Calls wait in the WriteQueue until the writer (WriteLoop) takes them. The writer handles
// several calls at a time, as a group. The catalog is the manifest of all partitions. The tail is the in-memory cache
// of the newest batches. An import installs a copy of another broker's segments in a partition.
//
// The queue owns the tail. Under one lock, the queue checks an append against the partition's log end offset, adds the
// batches to the tail, and queues the call. The tail therefore includes batches that aren't written yet.
//
// The queue is thread-safe. It takes its own lock before the catalog's lock. It holds neither lock during disk I/O or
// while a caller's callback runs.
#ifndef QUORATE_BROKER_JOURNAL_WAL_WRITE_QUEUE_H_
#define QUORATE_BROKER_JOURNAL_WAL_WRITE_QUEUE_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "base/mutex.h"
#include "broker/journal/catalog/catalog.h"
#include "broker/journal/journal.h"
#include "broker/journal/wal/tail.h"

namespace quorate::journal {

// Several kinds of call have a `refusal`. It holds the error if the call was refused on arrival. A refused call still
// goes through the queue, so that callbacks run in the order of the calls.
struct AppendCall {
  std::vector<PartitionAppend> appends;
  std::vector<BatchesSummary> summaries;
  Journal::Done done;
  absl::Status refusal;
};
struct ChangeCall {
  PartitionKey key;
  std::optional<Change> change;  // unset if the call only flushes
  Journal::Done done;
  absl::Status refusal;
  bool imports = false;  // true if the call ends an import (see BeginImport)
};
struct TruncateCall {
  PartitionKey key;
  Offset offset;
  Journal::OffsetDone done;
  absl::Status refusal;
};
struct SnapshotCall {
  PartitionKey key;
  Offset offset;
  std::string snapshot;
  Journal::Done done;
  absl::Status refusal;
};
struct RetainCall {
  PartitionKey key;
  RetentionLimits limits;
  Journal::OffsetDone done;
  Offset high_watermark;  // the writer replaces this value with the call's result, the new log start offset
};
struct OpenCall {
  PartitionKey key;
  Journal::StateDone done;
};
struct WatermarksCall {
  std::vector<Watermark> watermarks;
};
using CallBody = std::variant<AppendCall, ChangeCall, TruncateCall, SnapshotCall, RetainCall, OpenCall, WatermarksCall>;
struct Call {
  CallBody body;
  uint64_t number = 0;
  uint64_t bytes = 0;
};

class WriteQueue {
 public:
  // Each hook posts a task for the writer. The queue holds its lock while it runs a hook, so no hook runs after Stop.
  struct Hooks {
    std::function<void()> drain;           // a call has arrived while the writer is idle
    std::function<void()> watermark_rose;  // a high watermark rose for the first time since PushWatermarks
    std::function<void()> waiter_added;
    std::function<void(OpenCall)> read_state;  // an OpenCall has arrived that can bypass the queue
  };
  struct Health {
    absl::Status failure;         // the disk's first error
    bool waits_for_disk = false;  // the disk is full, so new records are refused
  };

  // `catalog` must outlive this object.
  WriteQueue(const JournalOptions& options, const SharedCatalog* catalog);
  void Attach(Hooks hooks) { hooks_ = std::move(hooks); }  // must precede the first queued call

  // ---- For callers. These methods work like the Journal methods of the same names. ----
  bool Has(PartitionKey key);
  void Create(PartitionKey key, std::string topic, Journal::Done done);
  void Remove(PartitionKey key, Journal::Done done);
  // Returns true if the queue accepts the batches. If `obstacle` is an error, the queue refuses the call with that
  // error.
  bool Append(AppendCall call, uint64_t bytes, const absl::Status& obstacle);
  void StartEpoch(PartitionKey key, Epoch epoch, Journal::Done done);
  void AdvanceLogStart(PartitionKey key, Offset start, Journal::Done done);
  void Truncate(PartitionKey key, Offset offset, Journal::OffsetDone done);
  void Reset(PartitionKey key, Offset offset, Journal::Done done);
  void SaveProducerSnapshot(PartitionKey key, Offset offset, std::string snapshot, Journal::Done done);
  void Retain(PartitionKey key, RetentionLimits limits, Journal::OffsetDone done);
  void Open(PartitionKey key, Journal::StateDone done);
  void RaiseWatermark(PartitionKey key, Offset high_watermark);
  std::optional<std::vector<BufferSlice>> ReadTail(PartitionKey key, Offset from, size_t max_bytes);

  // Returns true if the partition exists, or if its removal isn't on disk yet.
  [[nodiscard]] bool Knows(const PartitionKey& key) const;
  // The newest high watermark, which may not be on disk yet. Returns kNoOffset for an unknown partition.
  [[nodiscard]] Offset HighWatermarkOf(const PartitionKey& key);
  // Reads from the tail, and skips any gap between `from` and the tail's first batch. Call this method after finding no
  // batch at or after `from` on disk.
  //
  // A batch may be written and evicted just after the caller's disk read, and must not be skipped as part of the gap.
  // So if the tail's start offset differs from `*tail_from`, the method stores that offset in `*tail_from` and returns
  // nullopt. The caller must then read the disk again, and repeat the call with the updated `*tail_from`.
  std::optional<std::vector<BufferSlice>> ReadAfterGap(const PartitionKey& key, Offset from, size_t max_bytes,
                                                       std::optional<Offset>* tail_from);
  // Begins an import. The partition must never have had records. The queue refuses appends to the partition until the
  // import ends. To end the import, queue a ChangeCall whose `imports` flag is true, and wait for it to complete.
  absl::Status BeginImport(const PartitionKey& key);
  // Push and PushChange queue a call without checking it.
  void Push(CallBody body);
  void PushChange(const PartitionKey& key, std::optional<Change> change, Journal::Done done);
  void AddWaiter(Task ready);  // `ready` runs when the queue has space

  [[nodiscard]] uint64_t bytes() const { return bytes_; }  // size of the calls that haven't completed
  [[nodiscard]] Health health() const;
  [[nodiscard]] absl::Duration WriteAge() const;  // how long the writer has been busy without progress

  // After Stop, the queue doesn't wake the writer. WriteLoop::Close completes the remaining calls.
  void Stop();
  [[nodiscard]] bool stopping() const;
  // Runs `post` under the queue's lock and returns true. The lock keeps the journal from shutting its executors down
  // while `post` runs. After Stop, the method skips `post` and returns false.
  bool RunUnlessStopping(absl::FunctionRef<void()> post) const;

  // ---- For the writer ----
  // Clears `*calls`, and moves the oldest queued calls into it. Stops once the moved calls add up to `bytes_max`.
  void TakeGroup(uint64_t bytes_max, std::vector<Call>* calls);
  // Applies a group's results to the tail. The writer calls this method after the group is written or has failed. If
  // `is_durable` is true, the tail may evict the group's batches.
  void FinishGroup(const std::vector<Call>& calls, bool is_durable);
  // If the queue is empty, marks the writer as idle and returns true. The next queued call then wakes the writer.
  bool IdleIfEmpty();
  // Queues a WatermarksCall with the high watermarks that have risen, and returns true. If none has risen and
  // `even_if_empty` is false, the method queues nothing and returns false.
  bool PushWatermarks(bool even_if_empty);
  std::vector<Task> TakeWaiters();
  // Returns the partitions that the queued calls will remove.
  [[nodiscard]] std::vector<PartitionKey> QueuedRemovals() const;
  void WaitForDisk();  // makes health() report a full disk until the next FinishGroup
  void Fail(absl::Status cause);

 private:
  Tail::Partition* FindPartition(const PartitionKey& key) QUORATE_REQUIRES(mutex_);
  absl::Status CheckAppends(const std::vector<PartitionAppend>& appends, const std::vector<BatchesSummary>& summaries)
      QUORATE_REQUIRES(mutex_);
  void AppendToTail(const std::vector<PartitionAppend>& appends, const std::vector<BatchesSummary>& summaries)
      QUORATE_REQUIRES(mutex_);
  // Whether a truncation or an import is in flight. The partition's end offset is unknown until that call completes.
  [[nodiscard]] bool IsEndUnknown(const Tail::Partition& partition) const QUORATE_REQUIRES(mutex_);
  // Notes that the next queued call changes the partition.
  void MarkChanged(const PartitionKey& key) QUORATE_REQUIRES(mutex_);
  void PushLocked(CallBody body, uint64_t bytes = 0) QUORATE_REQUIRES(mutex_);

  const uint64_t bytes_max_;
  Clock* const clock_;
  const SharedCatalog* const catalog_;
  Hooks hooks_;

  // Every append reads bytes_ and is_healthy_ without a lock. The queue changes them only under mutex_.
  std::atomic<uint64_t> bytes_{0};
  std::atomic<bool> is_healthy_{true};  // failure_ is OK, and waits_for_disk_ is false

  mutable Mutex mutex_;
  Tail tail_ QUORATE_GUARDED_BY(mutex_);
  std::deque<Call> calls_ QUORATE_GUARDED_BY(mutex_);
  uint64_t last_call_ QUORATE_GUARDED_BY(mutex_) = 0;
  uint64_t written_call_ QUORATE_GUARDED_BY(mutex_) = 0;
  uint64_t durable_call_ QUORATE_GUARDED_BY(mutex_) = 0;  // the catalog reflects all calls up to this one
  bool scheduled_ QUORATE_GUARDED_BY(mutex_) = false;     // the writer isn't idle
  Instant progress_at_ QUORATE_GUARDED_BY(mutex_);        // when the writer was last woken or finished a group
  bool stopping_ QUORATE_GUARDED_BY(mutex_) = false;
  std::vector<PartitionKey> risen_ QUORATE_GUARDED_BY(mutex_);  // partitions with an unwritten high watermark
  std::vector<Task> waiters_ QUORATE_GUARDED_BY(mutex_);
  bool waits_for_disk_ QUORATE_GUARDED_BY(mutex_) = false;
  absl::Status failure_ QUORATE_GUARDED_BY(mutex_);
};

// Returns the partition that `call` removes, or nullopt if the call isn't a removal.
std::optional<PartitionKey> RemovedBy(const Call& call);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_WAL_WRITE_QUEUE_H_
