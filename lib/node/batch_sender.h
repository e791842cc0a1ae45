// File: node/batch_sender.h
//
// How a producer's batches get into their partitions, one of each partition at a time, with as many tries as it takes.
//
// A retry carries the same producer id, epoch and sequence, by which a leader knows what it has. After a batch whose
// fate stays unknown, and when a leader's memory doesn't fit, the partition gets the next epoch, whose sequences begin
// at 0 (KIP-360).
//
// Thread-safe. A batch's bytes belong to the thread that has its turn, the rest is under the lock; the host and the
// replicas are called without it.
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
  // A callback of the host, and what it is told.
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

  std::mutex mutex;    // guards what follows, and the members of both
  absl::Status ended;  // OK while it lives
  size_t buffered = 0;
};

class BatchSender : public std::enable_shared_from_this<BatchSender> {
 public:
  using BatchPtr = std::shared_ptr<OutgoingBatch>;

  struct Partition {
    std::string topic;
    int32_t index = 0;
    std::deque<BatchPtr> waiting;  // the last one takes records, if it has room
    BatchPtr under_way;
    uint64_t turn = 0;           // which batch that is: an answer for another one comes too late
    ProducerStamp stamp;         // for its first record; no id: it gets one before its first batch
    size_t batch_bytes_max = 0;  // halved when that is too much for the topic
  };
  using PartitionPtr = std::shared_ptr<Partition>;

  // A batch that somebody is to try.
  struct Turn {
    PartitionPtr partition;  // null: nobody needs to
    uint64_t number = 0;
  };

  explicit BatchSender(std::shared_ptr<ProducerState> state) : state_(std::move(state)) {}

  // ---- With the lock held ----
  PartitionPtr AddPartition(absl::string_view topic, int32_t index);
  // The next batch of a partition that has none under way.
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
  // The batch is over, and the next one's turn comes.
  void Finish(const Turn& turn, const absl::StatusOr<Offset>& result);
  void Watch(Instant deadline);
  void FinishLate();

  const std::shared_ptr<ProducerState> state_;
  std::vector<PartitionPtr> partitions_;
  int64_t producer_id_ = -1;  // for partitions that have none
  bool asks_for_id_ = false;
  std::vector<Turn> without_id_;
  bool watched_ = false;  // a timer looks for batches that are never answered
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_BATCH_SENDER_H_
