// File: broker/serve/produce_handler.h
//
// Handles Produce requests: validates each batch, and passes it to its partition. The calling thread validates a batch
// before handing it to the partition's serial executor. So the producers of one partition don't wait for each other's
// CRC checks. A batch normally isn't copied out of the request's frame (pinned_frames.h). Its offset and leader epoch
// are set in place.
//
// Batches are written through the journal, the write-ahead log that partitions share. While the disk can't keep up, the
// journal's write queue is full, and requests wait here, in order. The number of waiting requests is bounded, because
// each connection can have only a limited number of requests in flight.
//
// Thread-safe.
#ifndef QUORATE_BROKER_SERVE_PRODUCE_HANDLER_H_
#define QUORATE_BROKER_SERVE_PRODUCE_HANDLER_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "base/mutex.h"
#include "broker/batches/record_batch.h"
#include "broker/replicas/partition_table.h"
#include "broker/replicas/pinned_frames.h"
#include "broker/replicas/replicas.h"
#include "quorate/environment.h"
#include "wire/messages/produce.h"

namespace quorate::broker {

// Remembers idempotent batches that this broker refused before they reached a partition, for example because their
// topic was still being created. Each refusal is kept for a few seconds, so that the producer's later in-flight batches
// can be refused too (K-I5).
//
// For example, batch 1 is refused, and batch 2 arrives just after the topic was created. The new partition doesn't know
// the producer, so it would accept batch 2. It would then reject the retry of batch 1 as out of order.
//
// Thread-safe.
class RefusedBatches {
 public:
  // `partition` is a hash of two fields of the request: the topic (its name or id) and the partition index.
  void Add(Instant now, size_t partition, const wire::BatchHeader& batch);
  // Returns false if no refused batch is remembered. Takes no lock.
  [[nodiscard]] bool active() const { return active_.load(std::memory_order_acquire); }
  // Whether this broker may have refused an earlier batch of the same producer in the last few seconds.
  [[nodiscard]] bool HasPredecessor(Instant now, size_t partition, const wire::BatchHeader& batch);

 private:
  using Key = std::tuple<size_t, int64_t, int16_t>;  // partition, producer id, producer epoch
  struct Refusal {
    int32_t sequence = 0;  // the base sequence of the earliest refused batch
    Instant until;
  };

  std::atomic<bool> active_{false};  // written with the lock held
  Mutex mutex_;
  absl::flat_hash_map<Key, Refusal> refusals_ QUORATE_GUARDED_BY(mutex_);
  Instant until_ QUORATE_GUARDED_BY(mutex_);  // when the newest refusal expires
  // If `refusals_` grows too large, Add clears it and sets this deadline. Until the deadline passes, HasPredecessor
  // returns true for every batch.
  Instant overflow_until_ QUORATE_GUARDED_BY(mutex_);
};

class TransactionVerifier;

class ProduceHandler : public std::enable_shared_from_this<ProduceHandler> {
 public:
  ProduceHandler(std::shared_ptr<BrokerContext> context, std::shared_ptr<PartitionTable> table,
                 std::shared_ptr<TransactionVerifier> verifier)
      : context_(std::move(context)), table_(std::move(table)), verifier_(std::move(verifier)) {}

  // Handles a Produce request for Replicas::Produce. `frame` owns the bytes that the request's records point into.
  void Produce(const CallContext& context, int16_t version, wire::ProduceRequest request,
               std::shared_ptr<const void> frame, ResponseCallback<wire::ProduceResponse> respond);
  // Fails the requests that are waiting for the disk. The caller must close the PartitionTable first, because Stop
  // processes those requests normally and relies on the closed table to refuse them.
  void Stop();

 private:
  struct Call {
    std::string listener;
    Instant deadline;
    // A write that is waiting only for the local disk may continue past `deadline`, until this time.
    Instant flush_deadline;
    int16_t version = 0;
    wire::ProduceRequest request;
    std::shared_ptr<const void> frame;
    ResponseCallback<wire::ProduceResponse> respond;
    bool is_overdue = false;  // the request has given up waiting for space in the journal's queue
  };
  struct Pending;
  struct Part;

  void Take(Call call);
  void TakeHeld();
  // Arranges for TakeHeld to run again: when the journal has space, and on a timer in case the disk hangs.
  void AwaitQueueSpace();
  void TakeBatch(const Call& call, const std::shared_ptr<Pending>& pending, Part* part,
                 const wire::ProduceRequest::TopicProduceData& topic, std::optional<absl::string_view> records);

  const std::shared_ptr<BrokerContext> context_;
  const std::shared_ptr<PartitionTable> table_;
  const std::shared_ptr<TransactionVerifier> verifier_;
  RefusedBatches refused_;
  const std::shared_ptr<PinnedFrames> pinned_ = std::make_shared<PinnedFrames>();

  std::atomic<bool> holds_{false};  // held_ isn't empty, or is being drained; written with the lock held
  Mutex mutex_;
  std::deque<Call> held_ QUORATE_GUARDED_BY(mutex_);
  bool is_taking_ QUORATE_GUARDED_BY(mutex_) = false;  // a thread is in TakeHeld; a second one would reorder requests
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
  std::atomic<bool> awaits_space_{false};
  std::atomic<bool> awaits_timer_{false};
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_SERVE_PRODUCE_HANDLER_H_
