#include "broker/coordinator/transaction_verifier.h"

#include <optional>

#include "wire/coordinator_key.h"

namespace quorate::broker {
namespace {

// The timeout for a request to the transaction coordinator. It is short, because the coordinator may have failed and
// been replaced by another broker. After the timeout, the producer sends its batch again. This broker then asks the new
// coordinator to verify the batch.
constexpr absl::Duration kVerificationTimeout = absl::Seconds(3);

wire::ErrorCode AsProduceError(wire::ErrorCode error, bool knows_abortable) {
  switch (error) {
    case wire::kNone:
    case wire::kInvalidProducerIdMapping:
      return error;
    case wire::kInvalidRequest:  // the transactional id is invalid, so it can't belong to any producer
      return wire::kInvalidProducerIdMapping;
    case wire::kProducerFenced:
      return wire::kInvalidProducerEpoch;
    case wire::kTransactionAbortable:
      return knows_abortable ? error : wire::kInvalidTxnState;
    default:
      return wire::kNotEnoughReplicas;
  }
}

wire::ErrorCode VerdictOf(const absl::StatusOr<Received<wire::AddPartitionsToTxnResponse>>& received) {
  if (!received.ok()) return wire::kNetworkException;
  const wire::AddPartitionsToTxnResponse& response = *received->response;
  if (response.error_code != wire::kNone || response.results_by_transaction.empty()) return wire::kNetworkException;
  const auto& topics = response.results_by_transaction.front().topic_results;
  if (topics.empty() || topics.front().results_by_partition.empty()) return wire::kNetworkException;
  return topics.front().results_by_partition.front().partition_error_code;
}

}  // namespace

void TransactionVerifier::Append(std::shared_ptr<Partition> partition, TransactionClaim claim, NewBatch batch,
                                 partition::Write write, Partition::Finish finish) {
  partition->Do([self = shared_from_this(), partition,
                 waiting = Waiting{std::move(claim), std::move(batch), write, std::move(finish)}](
                    partition::Replica& replica, partition::Effects* out) mutable {
    Queue* queue = nullptr;
    {
      const MutexLock lock(self->mutex_);
      queue = &self->queues_[{partition.get(), waiting.claim.producer_id}];
    }
    queue->push_back(std::move(waiting));
    if (queue->size() == 1) self->Drain(partition, queue, replica, out);
  });
}

void TransactionVerifier::Drain(const std::shared_ptr<Partition>& partition, Queue* queue, partition::Replica& replica,
                                partition::Effects* out) {
  const int64_t producer_id = queue->front().claim.producer_id;
  for (; !queue->empty(); queue->pop_front()) {
    Waiting& next = queue->front();
    const bool is_decided = next.write.refused != wire::kNone || next.write.verification.has_value();
    if (is_decided || !replica.NeedsVerification(next.batch.info, next.write.producers_max)) {
      partition->AppendNow(std::move(next.batch), next.write, std::move(next.finish), out);
      continue;
    }
    return Verify(
        *partition, replica, next.claim,
        [self = shared_from_this(), partition, queue](wire::ErrorCode error, partition::Verification verification) {
          partition->Do([=](partition::Replica& later, partition::Effects* effects) {
            queue->front().write.verification = verification;
            for (Waiting& waiting : *queue) {
              // A successful verification doesn't lift a refusal that has another cause, such as a full write queue.
              const bool shares_epoch = waiting.claim.producer_epoch == queue->front().claim.producer_epoch;
              if (shares_epoch && error != wire::kNone) waiting.write.refused = error;
            }
            self->Drain(partition, queue, later, effects);
          });
        });
  }
  const MutexLock lock(mutex_);
  queues_.erase({partition.get(), producer_id});
}

void TransactionVerifier::Verify(const Partition& partition, const partition::Replica& replica,
                                 const TransactionClaim& claim, Done done) {
  const MetadataImagePtr image = table_->image();
  const std::optional<TopicInfo> topic = image->FindTopic(kTransactionsTopic);
  const int32_t index =
      topic.has_value() ? wire::CoordinatorPartition(claim.transactional_id, topic->partition_count) : 0;
  const std::optional<PartitionInfo> log = topic.has_value() ? image->FindPartition(topic->id, index) : std::nullopt;
  const bool is_local = log.has_value() && log->leader == context_->options.self;
  if (!log.has_value() || log->leader == kNoNode || (!is_local && channel_ == nullptr)) {
    return std::move(done)(wire::kNotEnoughReplicas, {});
  }
  const partition::Verification verification{replica.assignment().leader_epoch, replica.end(), log->leader_epoch};
  auto finish = [verification, knows_abortable = claim.knows_abortable,
                 done = std::move(done)](wire::ErrorCode error) mutable {
    std::move(done)(AsProduceError(error, knows_abortable), verification);
  };
  transactions::AddRequest add{claim.transactional_id,
                               claim.producer_id,
                               claim.producer_epoch,
                               !claim.adds_partition,
                               {{partition.topic(), {partition.id().partition}}}};
  if (is_local) {
    return coordinators_->Handle(index, {transactions::kAddVersionOfBrokers}, std::move(add),
                                 [finish = std::move(finish)](const transactions::Response& response) mutable {
                                   finish(transactions::ErrorOf(response));
                                 });
  }
  auto request = std::make_shared<wire::AddPartitionsToTxnRequest>();
  request->transactions.push_back(std::move(add));
  channel_->AddPartitionsToTxn(
      log->leader, std::move(request), kVerificationTimeout,
      [finish = std::move(finish)](const absl::StatusOr<Received<wire::AddPartitionsToTxnResponse>>& received) mutable {
        finish(VerdictOf(received));
      });
}

}  // namespace quorate::broker
