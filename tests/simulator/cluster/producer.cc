#include "simulator/cluster/producer.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/batches/batch_builder.h"
#include "wire/errors.h"
#include "wire/messages/transactions.h"

namespace quorate::cluster_simulator {

namespace {
constexpr absl::Duration kProduceTimeout = absl::Milliseconds(500);
}  // namespace

void ProducerClient::Produce() {
  if (busy() || partition_->deleted) return;
  for (uint64_t left = 1 + cluster_->scheduler().random().Below(3); left > 0; --left) {
    records_.push_back(ledger_->NewRecord(partition_));
  }
  timestamp_ = absl::ToUnixMillis(cluster_->scheduler().WallNow());
  Send();
}

void ProducerClient::Abandon() {
  if (busy()) Restart();
}

void ProducerClient::Restart() {
  ++generation_;
  records_.clear();
  producer_id_ = -1;
}

void ProducerClient::SendLater() {
  cluster_->scheduler().After(absl::Milliseconds(100), [this, generation = generation_] {
    if (generation == generation_) Send();
  });
}

void ProducerClient::InitProducerId(int broker) {
  cluster_->Send<wire::InitProducerIdResponse>(
      broker, wire::InitProducerIdRequest(), 4, kProduceTimeout,
      [this, generation = generation_](const wire::InitProducerIdResponse* response) {
        if (generation != generation_) return;
        if (response == nullptr || response->error_code != wire::kNone) return SendLater();
        producer_id_ = response->producer_id;
        ledger_->OnProducerId(producer_id_);
        id_attempts_ = 0;
        sequence_ = 0;
        last_acknowledged_ = UINT32_MAX;
        Send();
      });
}

void ProducerClient::Send() {
  const std::optional<PartitionInfo> info = cluster_->Find(partition_->id);
  if (!info.has_value()) return Abandon();
  last_error_ = wire::kLeaderNotAvailable;
  if (info->leader == kNoNode) return SendLater();
  if (producer_id_ < 0) {
    // A leader that can't reach the controller may have no producer ids left, so try the other replicas in turn. A
    // random choice could hit the faulty broker several times in a row, and make the failover look slow.
    const NodeId broker = id_attempts_ == 0 ? info->leader : info->replicas[id_attempts_ % info->replicas.size()];
    ++id_attempts_;
    return InitProducerId(broker.value());
  }

  if (std::exchange(leader_epoch_, info->leader_epoch) != info->leader_epoch) {
    // Each simulated Disk keeps a list of the records that it holds, but doesn't notice a truncation. After a leader
    // change, replicas may truncate the copies that earlier attempts wrote. So remove this batch from every list.
    for (const auto& machine : cluster_->machines()) {
      for (const RecordId id : records_) machine->copies().Forget(id);
    }
    // Sometimes send different records instead of retrying, to expose a replica that wrongly keeps the former leader's
    // uncommitted batches. A retry would hide that bug, because it writes the same records at the same offsets.
    if (cluster_->scheduler().random().Below(3) == 0) {
      Abandon();
      return Produce();
    }
  }

  wire::BatchBuilder builder({.producer_id = producer_id_, .producer_epoch = 0, .base_sequence = sequence_});
  for (const RecordId id : records_) {
    builder.Add({.timestamp = timestamp_, .key = Ledger::KeyOf(id), .value = Ledger::ValueOf(id)});
  }
  const std::string batch = builder.Build();
  wire::ProduceRequest request;
  request.acks = -1;
  request.timeout_ms = static_cast<int32_t>(absl::ToInt64Milliseconds(kProduceTimeout));
  request.topic_data = {{"", partition_->id.topic.value(), {{partition_->id.partition, batch}}}};
  cluster_->Send<wire::ProduceResponse>(info->leader.value(), request, 13, kProduceTimeout * 1.2,
                                        [this, generation = generation_](const wire::ProduceResponse* response) {
                                          if (generation != generation_) return;
                                          last_error_ = wire::kNetworkException;
                                          if (response == nullptr) return SendLater();
                                          OnResponse(response->responses.at(0).partition_responses.at(0));
                                        });
}

void ProducerClient::OnResponse(const wire::ProduceResponse::PartitionProduceResponse& response) {
  Report& report = cluster_->report();
  last_error_ = response.error_code;
  report.Trace(absl::StrCat("produce ", partition_->name, " record=", records_.front(), " count=", records_.size(),
                            " error=", response.error_code, " offset=", response.base_offset));
  if (last_error_ == wire::kOutOfOrderSequenceNumber || last_error_ == wire::kUnknownProducerId) {
    if (last_acknowledged_ >= partition_->loss_horizon) {
      return report.Violate("in-sequence",
                            absl::StrCat(partition_->name, " wrongly refused sequence number ", sequence_));
    }
    // The broker lacks the previous batch, so start over with a new producer id. Later, when the consumer reads the
    // partition, the Ledger decides whether the loss of that batch is acceptable.
    report.Count("producer ids given up");
    producer_id_ = -1;
    records_.clear();
    return Produce();
  }
  if (last_error_ != wire::kNone) return SendLater();
  int64_t offset = response.base_offset;
  for (const RecordId id : records_) ledger_->OnCommitted(partition_, id, offset++);
  ledger_->OnBatchAcknowledged(partition_);
  report.Count("records acknowledged", records_.size());
  last_acknowledged_ = records_.back();
  sequence_ += static_cast<int32_t>(records_.size());
  records_.clear();
}

}  // namespace quorate::cluster_simulator
