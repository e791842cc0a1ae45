// File: broker/client/batch_sender.h
//
// Collects a producer's records in batches, and sends each batch to its partition's leader. A partition has only one
// batch in flight at a time, so a retry can't reorder records. Records that arrive while a batch is in flight form the
// next batch. There is no linger.ms.
//
// A retry carries the same producer id, epoch and sequence, so that the leader can detect duplicates. If a batch fails
// with an unknown outcome, the producer bumps its producer epoch for that partition and restarts the sequence at 0
// (KIP-360). The producer does the same if the leader rejects a batch's sequence or epoch.
//
// If a partition has no batch in flight, the thread that appends a record also compresses and sends the batch. Batches
// that had to wait are compressed and sent by the node's worker thread. The previous batch's response callback doesn't
// do this work. That callback may run on the thread that writes the broker's write-ahead log, where compression would
// delay the disk writes.
//
// Thread-safe. A Turn is the permission to send one batch, and only the thread that holds the Turn may touch the
// batch's bytes. The mutex guards everything else. The mutex is never held while calling the application or sending a
// request.
#ifndef QUORATE_BROKER_CLIENT_BATCH_SENDER_H_
#define QUORATE_BROKER_CLIENT_BATCH_SENDER_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "broker/batches/batch_builder.h"
#include "broker/client/callback_queue.h"
#include "broker/client/local_node.h"
#include "quorate/producer.h"

namespace quorate::client {

// Tracks how many bytes a producer has buffered. A record's bytes are released when its callback starts. Thread-safe.
class BufferBudget {
 public:
  explicit BufferBudget(size_t max) : max_(max) {}

  [[nodiscard]] bool Fits(size_t bytes) const { return used_.load() + bytes <= max_; }
  void Charge(size_t bytes) { used_.fetch_add(bytes); }
  void Release(size_t bytes);
  // Waits at most `timeout` for `bytes` to fit. Even if `bytes` is small, the thread waits until an eighth of the
  // buffer is free. Otherwise every released record would wake the thread and cause a context switch.
  void AwaitSpace(size_t bytes, absl::Duration timeout);

 private:
  const size_t max_;
  std::atomic<size_t> used_ = 0;
  std::atomic<size_t> wake_below_ = 0;  // Release wakes the waiters once used_ is below this; 0 if no thread waits
  Mutex mutex_;
  CondVar freed_;
};

// An application's callback for one record, and its result.
struct Delivery {
  Producer::Done done;
  absl::StatusOr<RecordPosition> result;
  BufferBudget* budget = nullptr;  // the producer runs all callbacks before it destroys the budget
  size_t bytes = 0;
  void operator()() && {
    // Release the bytes first, so that the callback has buffer space to send another record.
    if (budget != nullptr) budget->Release(bytes);
    if (done) std::move(done)(std::move(result));
  }
};

class OutgoingBatch;

class BatchSender : public std::enable_shared_from_this<BatchSender> {
 public:
  struct Partition;
  using PartitionPtr = std::shared_ptr<Partition>;

  // Permission to send a partition's current batch. The caller passes the Turn to Send, without holding a lock.
  struct Turn {
    PartitionPtr partition = {};  // null if there is nothing to send
    uint64_t number = 0;
  };

  BatchSender(std::shared_ptr<LocalNode> node, const ProducerOptions& options,
              std::shared_ptr<CallbackQueue<Delivery>> callbacks)
      : node_(std::move(node)), options_(options), callbacks_(std::move(callbacks)), budget_(options.buffer_bytes) {}

  // The caller charges each record's bytes to this budget before Append. The record's Delivery releases the bytes.
  BufferBudget& budget() { return budget_; }

  PartitionPtr AddPartition(absl::string_view topic, int32_t index) QUORATE_EXCLUDES(mutex_);
  // Encodes the record into the partition's newest batch. `bytes` is the amount that the caller has charged to the
  // budget for this record. The function `deadline` is called only if the record starts a new batch.
  Turn Append(const PartitionPtr& partition, const wire::NewRecord& record, size_t bytes,
              absl::FunctionRef<Instant()> deadline, Producer::Done&& done) QUORATE_EXCLUDES(mutex_);
  void Send(const Turn& turn) QUORATE_EXCLUDES(mutex_);

  // Sets the producer id and epoch for a new transaction, and restarts all sequences. No record may be in flight.
  void SetTransactionalProducer(int64_t id, int16_t epoch) QUORATE_EXCLUDES(mutex_);

  // Calls `visit` once per partition, with the callback of the partition's newest record. `visit` runs under the mutex.
  void ForEachLastCallback(absl::FunctionRef<void(Producer::Done*)> visit) QUORATE_EXCLUDES(mutex_);
  // Fails all pending records with `cause`. The records' callbacks are only queued, so the caller must then call
  // CallbackQueue::Schedule to run them. Don't call Append after Close.
  void Close(const absl::Status& cause) QUORATE_EXCLUDES(mutex_);

 private:
  using BatchPtr = std::shared_ptr<OutgoingBatch>;

  // Starts the next batch of a partition that has none in flight.
  Turn StartNextLocked(const PartitionPtr& partition) QUORATE_REQUIRES(mutex_);
  [[nodiscard]] bool IsCurrentLocked(const Turn& turn) const QUORATE_REQUIRES(mutex_);
  // Returns the turn's batch, or null if that batch has completed or the sender is closed.
  BatchPtr BatchOf(const Turn& turn);
  void SendOnWorker(const Turn& turn);
  // `cause` says why the attempt has failed, or why none is possible.
  void RetryLater(const Turn& turn, absl::string_view cause);
  // Fails the batch, whose delivery_timeout has passed, and adds the partition's last cause to `text`.
  void Expire(const Turn& turn, Outcome outcome, absl::string_view text);
  void Produce(const Turn& turn, const BatchPtr& batch, const TopicId& topic, NodeId leader, Instant now);
  // Returns false if the producer has no producer id yet. In that case, this method requests an id, and the turn's
  // batch is sent once the id has arrived.
  bool HasProducerId(const Turn& turn);
  void OnProducerId(const absl::StatusOr<wire::InitProducerIdResponse>& response);
  void BumpEpochLocked(Partition* partition) QUORATE_REQUIRES(mutex_);
  void OnResponse(const Turn& turn, const absl::StatusOr<wire::ProduceResponse>& response);
  void OnError(const Turn& turn, OutgoingBatch* batch, const wire::ProduceResponse::PartitionProduceResponse& result);
  void Split(const Turn& turn, bool is_too_large);
  // Completes the batch, and starts the next one.
  void Complete(const Turn& turn, const absl::StatusOr<Offset>& result);
  void WatchLocked(Instant deadline) QUORATE_REQUIRES(mutex_);
  void ExpireLateBatches(Instant watched);

  const std::shared_ptr<LocalNode> node_;
  const ProducerOptions options_;
  const std::shared_ptr<CallbackQueue<Delivery>> callbacks_;
  BufferBudget budget_;

  Mutex mutex_;  // also guards the fields of each Partition
  bool closed_ QUORATE_GUARDED_BY(mutex_) = false;
  std::vector<PartitionPtr> partitions_ QUORATE_GUARDED_BY(mutex_);
  int64_t producer_id_ QUORATE_GUARDED_BY(mutex_) = -1;  // given to each partition that has no producer id yet
  int16_t first_epoch_ QUORATE_GUARDED_BY(mutex_) = 0;   // each partition's initial producer epoch
  bool requests_id_ QUORATE_GUARDED_BY(mutex_) = false;  // an InitProducerId request is in flight
  std::vector<Turn> waiting_for_id_ QUORATE_GUARDED_BY(mutex_);
  Instant watched_ QUORATE_GUARDED_BY(mutex_) = Instant::Infinite();  // the deadline for which a timer is set
};

}  // namespace quorate::client

#endif  // QUORATE_BROKER_CLIENT_BATCH_SENDER_H_
