// File: node/batch_sender.h
//
// Sends a producer's batches to their partitions, one batch per partition at a time, and retries as often as needed.
//
// A retry carries the same producer id, epoch and sequence, by which the leader detects duplicates. After a batch with
// an unknown outcome, or when the leader's producer state doesn't match, the partition gets the next epoch, whose
// sequences begin at 0 (KIP-360).
//
// Thread-safe. A batch's bytes belong to the thread that has its turn, and the lock guards the rest. The application
// and the replicas are called without the lock.
#ifndef QUORATE_NODE_BATCH_SENDER_H_
#define QUORATE_NODE_BATCH_SENDER_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "node/host_calls.h"
#include "node/outgoing_batch.h"
#include "node/record_access.h"
#include "quorate/producer.h"
#include "wire/messages/produce.h"

namespace quorate::node {

// Shared by a producer and its sender.
struct ProducerState {
  // An application's callback, and its result.
  struct Told {
    Producer::Done done;
    absl::StatusOr<RecordPosition> result;
    void operator()() && {
      if (done) std::move(done)(std::move(result));
    }
  };

  ProducerState(std::shared_ptr<RecordAccess> node, const ProducerOptions& producer_options)
      : access(std::move(node)), options(producer_options), calls(std::make_shared<HostCalls<Told>>(access)) {}

  const std::shared_ptr<RecordAccess> access;
  const ProducerOptions options;
  const std::shared_ptr<HostCalls<Told>> calls;

  std::mutex mutex;    // guards what follows, and the producer's and sender's members
  absl::Status ended;  // OK until the producer ends
  size_t buffered = 0;
};

class BatchSender : public std::enable_shared_from_this<BatchSender> {
 public:
  using BatchPtr = std::shared_ptr<OutgoingBatch>;

  struct Partition {
    std::string topic;
    int32_t index = 0;
    std::deque<BatchPtr> waiting;  // the last one accepts records while it has space
    BatchPtr in_flight;
    uint64_t turn = 0;           // counts batches, so that a late response is recognized
    ProducerStamp stamp;         // of its next record; the id is assigned before the first batch
    size_t batch_bytes_max = 0;  // halved when the topic refuses a batch as too large
  };
  using PartitionPtr = std::shared_ptr<Partition>;

  // A batch that the caller must pass to Try.
  struct Turn {
    PartitionPtr partition;  // null: nothing to send
    uint64_t number = 0;
  };

  explicit BatchSender(std::shared_ptr<ProducerState> state) : state_(std::move(state)) {}

  // ---- With the lock held ----
  PartitionPtr AddPartition(absl::string_view topic, int32_t index);
  // Starts the next batch of a partition that has none in flight.
  Turn Begin(const PartitionPtr& partition);
  // The producer has ended.
  void Clear();

  // ---- Without it ----
  void Try(const Turn& turn);

 private:
  void TryLater(const Turn& turn);
  void Append(const RecordAccess::Parts& node, const Turn& turn, const BatchPtr& batch, const TopicId& topic,
              NodeId leader);
  void Forward(const RecordAccess::Parts& node, const Turn& turn, const BatchPtr& batch, NodeId leader,
               wire::ProduceRequest request, std::shared_ptr<const void> bytes);
  // False: the batch is tried again once there is an id.
  bool HasId(const RecordAccess::Parts& node, const Turn& turn);
  void OnProducerId(int64_t id);
  void OnAnswer(const Turn& turn, const wire::ProduceResponse& response);
  void OnError(const Turn& turn, OutgoingBatch* batch, const wire::ProduceResponse::PartitionProduceResponse& slot);
  void Split(const Turn& turn);
  void BeginEpoch(Partition* partition);
  // Completes the batch, and starts the next one.
  void Finish(const Turn& turn, const absl::StatusOr<Offset>& result);
  void Watch(Instant deadline);
  void FinishLate();

  const std::shared_ptr<ProducerState> state_;
  std::vector<PartitionPtr> partitions_;
  int64_t producer_id_ = -1;  // for partitions that have none
  bool requesting_id_ = false;
  std::vector<Turn> without_id_;
  bool watched_ = false;  // a timer checks for batches that never get a response
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_BATCH_SENDER_H_
