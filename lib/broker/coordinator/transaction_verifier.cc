#include "broker/coordinator/transaction_verifier.h"

#include <atomic>
#include <optional>
#include <variant>

#include "absl/strings/string_view.h"
#include "broker/replicas/remote_requests.h"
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

// The error for each topic and partition.
using PartitionVerdicts = std::map<std::pair<absl::string_view, int32_t>, wire::ErrorCode>;

PartitionVerdicts VerdictsOf(const transactions::AddResponse& response) {
  PartitionVerdicts verdicts;
  for (const auto& topic : response.topic_results) {
    for (const auto& [index, error] : topic.results_by_partition) verdicts[{topic.name, index}] = error;
  }
  return verdicts;
}

}  // namespace

struct TransactionVerifier::Round {
  using Checks = std::map<std::pair<int64_t, int16_t>, std::vector<Check>>;  // by producer id and epoch

  std::atomic<size_t> open{1};  // the caller, and the batches that haven't reached their partition yet
  Mutex mutex;
  Checks checks QUORATE_GUARDED_BY(mutex);
};

std::shared_ptr<TransactionVerifier::Round> TransactionVerifier::BeginRound() { return std::make_shared<Round>(); }

void TransactionVerifier::EndRound(Round* round) {
  if (--round->open > 0) return;
  Round::Checks all;
  {
    const MutexLock lock(round->mutex);
    all.swap(round->checks);
  }
  for (auto& [producer, checks] : all) Ask(std::move(checks));
}

void TransactionVerifier::Append(std::shared_ptr<Round> round, std::shared_ptr<Partition> partition,
                                 TransactionClaim claim, NewBatch batch, partition::Write write,
                                 Partition::Finish finish) {
  ++round->open;
  partition->Do([self = shared_from_this(), partition, round = std::move(round),
                 waiting = Waiting{std::move(claim), std::move(batch), write, std::move(finish)}](
                    partition::Replica& replica, partition::Effects* out) mutable {
    Queue* queue = nullptr;
    {
      const MutexLock lock(self->mutex_);
      queue = &self->queues_[{partition.get(), waiting.claim.producer_id}];
    }
    queue->push_back(std::move(waiting));
    if (queue->size() == 1) self->Drain(round.get(), partition, queue, replica, out);
    self->EndRound(round.get());
  });
}

void TransactionVerifier::Drain(Round* round, const std::shared_ptr<Partition>& partition, Queue* queue,
                                partition::Replica& replica, partition::Effects* out) {
  const int64_t producer_id = queue->front().claim.producer_id;
  for (; !queue->empty(); queue->pop_front()) {
    Waiting& next = queue->front();
    const bool is_decided = next.write.refused != wire::kNone || next.write.verification.has_value();
    if (is_decided || !replica.NeedsVerification(next.batch.info, next.write.producers_max)) {
      partition->AppendNow(std::move(next.batch), next.write, std::move(next.finish), out);
      continue;
    }
    Done resume = [self = shared_from_this(), partition, queue](wire::ErrorCode error,
                                                                partition::Verification verification) {
      partition->Do([=](partition::Replica& later, partition::Effects* effects) {
        queue->front().write.verification = verification;
        for (Waiting& waiting : *queue) {
          // A successful verification doesn't lift a refusal that has another cause, such as a full write queue.
          const bool shares_epoch = waiting.claim.producer_epoch == queue->front().claim.producer_epoch;
          if (shares_epoch && error != wire::kNone) waiting.write.refused = error;
        }
        self->Drain(nullptr, partition, queue, later, effects);
      });
    };
    if (round == nullptr) return Verify(*partition, replica, next.claim, std::move(resume));
    const MutexLock lock(round->mutex);
    return round->checks[{producer_id, next.claim.producer_epoch}].push_back(
        CheckOf(*partition, replica, next.claim, std::move(resume)));
  }
  const MutexLock lock(mutex_);
  queues_.erase({partition.get(), producer_id});
}

TransactionVerifier::Check TransactionVerifier::CheckOf(const Partition& partition, const partition::Replica& replica,
                                                        const TransactionClaim& claim, Done done) {
  return {claim,
          partition.topic(),
          partition.id().partition,
          {replica.assignment().leader_epoch, replica.end()},
          std::move(done)};
}

void TransactionVerifier::Verify(const Partition& partition, const partition::Replica& replica,
                                 const TransactionClaim& claim, Done done) {
  std::vector<Check> checks;
  checks.push_back(CheckOf(partition, replica, claim, std::move(done)));
  Ask(std::move(checks));
}

void TransactionVerifier::Ask(std::vector<Check> checks) {
  const TransactionClaim claim = checks.front().claim;
  const MetadataImagePtr image = table_->image();
  const std::optional<TopicInfo> topic = image->FindTopic(kTransactionsTopic);
  const int32_t index =
      topic.has_value() ? wire::CoordinatorPartition(claim.transactional_id, topic->partition_count) : 0;
  const std::optional<PartitionInfo> log = topic.has_value() ? image->FindPartition(topic->id, index) : std::nullopt;
  const bool is_local = log.has_value() && log->leader == context_->options.self;
  if (!log.has_value() || log->leader == kNoNode || (!is_local && channel_ == nullptr)) {
    for (Check& check : checks) std::move(check.done)(wire::kNotEnoughReplicas, {});
    return;
  }
  transactions::AddRequest add{
      claim.transactional_id, claim.producer_id, claim.producer_epoch, !claim.adds_partition, {}};
  std::map<absl::string_view, std::vector<int32_t>> indexes;
  for (Check& check : checks) {
    check.verification.coordinator_epoch = log->leader_epoch;
    indexes[check.topic].push_back(check.index);
  }
  for (auto& [name, partitions] : indexes) add.topics.push_back({std::string(name), std::move(partitions)});
  auto finish = [checks = std::move(checks)](const PartitionVerdicts& verdicts) mutable {
    for (Check& check : checks) {
      const auto found = verdicts.find({check.topic, check.index});
      const wire::ErrorCode error = found == verdicts.end() ? wire::kNetworkException : found->second;
      std::move(check.done)(AsProduceError(error, check.claim.knows_abortable), check.verification);
    }
  };
  if (is_local) {
    return coordinators_->Handle(index, {transactions::kAddVersionOfBrokers}, std::move(add),
                                 [finish = std::move(finish)](const transactions::Response& response) mutable {
                                   finish(VerdictsOf(std::get<transactions::AddResponse>(response)));
                                 });
  }
  auto request = std::make_shared<wire::AddPartitionsToTxnRequest>();
  request->transactions.push_back(std::move(add));
  ReplicaChannel::Done<wire::AddPartitionsToTxnResponse> done =
      [finish = std::move(finish)](const absl::StatusOr<Received<wire::AddPartitionsToTxnResponse>>& received) mutable {
        const bool has_result = received.ok() && received->response->error_code == wire::kNone &&
                                !received->response->results_by_transaction.empty();
        finish(has_result ? VerdictsOf(received->response->results_by_transaction.front()) : PartitionVerdicts());
      };
  context_->remote->Watch({log->leader, {topic->id, index}, /*is_repeatable=*/true}, &done);
  channel_->AddPartitionsToTxn(log->leader, std::move(request), kVerificationTimeout, std::move(done));
}

}  // namespace quorate::broker
