#include "broker/client/transaction_manager.h"

#include <algorithm>
#include <optional>
#include <type_traits>

#include "absl/strings/str_cat.h"
#include "base/restated.h"
#include "base/retry.h"
#include "broker/client/read_epochs.h"
#include "cluster/client/errors.h"
#include "quorate/status.h"

namespace quorate::client {
namespace {

constexpr absl::Duration kTransactionRequestTimeout = absl::Seconds(10);

template <typename Response>
wire::ErrorCode TransactionErrorIn(const Response& response) {
  if constexpr (std::is_same_v<Response, wire::TxnOffsetCommitResponse>) {
    for (const auto& topic : response.topics) {
      for (const auto& partition : topic.partitions) {
        if (partition.error_code != wire::kNone) return partition.error_code;
      }
    }
    return wire::kNone;
  } else {
    return response.error_code;
  }
}

// Errors for a missing topic or an unsupported version aren't retried, because waiting doesn't fix them.
bool MayRetryInTransaction(int16_t error) {
  const RetryCondition condition = RetryConditionOfKafkaError(error);
  return error == wire::kConcurrentTransactions ||
         (condition != RetryCondition::kNone && condition != RetryCondition::kFreshMetadata);
}

}  // namespace

template <typename Response, typename Request>
void TransactionManager::Call(Request request, LocalNode::Done<Response> done) {
  const std::optional<Instant> now = node_->Now();
  if (!now.has_value()) return;  // the node has stopped; Close reports the error to the application
  Call<Response>(std::make_shared<const Request>(std::move(request)), {.deadline = *now + options_.delivery_timeout},
                 std::move(done));
}

template <typename Response, typename Request>
void TransactionManager::Call(std::shared_ptr<const Request> request, Retries retries, LocalNode::Done<Response> done) {
  {
    const MutexLock lock(mutex_);
    if (!closed_.ok()) return;
  }
  ++retries.attempts;
  auto on_response = [self = shared_from_this(), request, retries,
                      done = std::move(done)](absl::StatusOr<Response> response) mutable {
    absl::Status status = response.status();
    if (response.ok() && TransactionErrorIn(*response) != wire::kNone) {
      status = RecordError(
          TransactionErrorIn(*response), Outcome::kNotApplied,
          absl::StrCat("the coordinator refused a request for the transactional id ", self->options_.transactional_id));
    }
    if (status.ok()) return std::move(done)(std::move(response));
    const int16_t error = KafkaErrorOf(status);
    const bool may_retry = response.ok() ? MayRetryInTransaction(error) : error != wire::kUnsupportedVersion;
    if (!may_retry || self->node_->Now().value_or(retries.deadline) >= retries.deadline) {
      const bool is_certain = error == wire::kInvalidTxnState || (!may_retry && retries.attempts == 1);
      return std::move(done)(Restated(status, is_certain ? Outcome::kNotApplied : Outcome::kUnknown));
    }
    const absl::Duration delay = retries.backoff.Next();
    self->node_->PostAfter(delay, [self, request, retries, done = std::move(done)]() mutable {
      self->template Call<Response>(request, retries, std::move(done));
    });
  };
  node_->ToCoordinator(request, std::min(kTransactionRequestTimeout, options_.delivery_timeout),
                       std::move(on_response));
}

absl::Status TransactionManager::CheckStateLocked(State expected) const {
  if (closed_.ok() && stopped_) return NodeStopped();
  if (!closed_.ok() || state_ == expected) return closed_;
  const char* const why = state_ == State::kIdle   ? "no transaction is open: call BeginTransaction first"
                          : state_ == State::kOpen ? "a transaction is already open"
                                                   : "the previous begin, commit or abort hasn't completed";
  return MakeError(Reason::kRefused, Outcome::kNotApplied, why);
}

void TransactionManager::Report(Producer::TransactionDone done, absl::Status status) {
  if (done == nullptr) return unreported_->Note(status);
  callbacks_->Push({[done = std::move(done), status = std::move(status)](
                        const absl::StatusOr<RecordPosition>&) mutable { std::move(done)(std::move(status)); },
                    RecordPosition()});
}

void TransactionManager::Finish(State next, absl::Status status) {
  {
    const MutexLock lock(mutex_);
    stop_token_.reset();
    state_ = next;
    Report(std::exchange(done_, nullptr), std::move(status));
  }
  callbacks_->Schedule();
}

void TransactionManager::Stop(const std::shared_ptr<void>& token) {
  {
    const MutexLock lock(mutex_);
    if (!closed_.ok() || std::exchange(stopped_, true) || state_ == State::kIdle || state_ == State::kBeginning) return;
    stop_token_ = token;
    if (std::exchange(state_, State::kEnding) == State::kEnding) return;
    commits_ = false;
    offsets_ = {};
    if (records_in_flight_ > 0) return;
  }
  SendEndTxn();
}

void TransactionManager::Close(const absl::Status& cause) {
  const MutexLock lock(mutex_);
  closed_ = cause;
  stop_token_.reset();
  const bool is_pending = state_ == State::kBeginning || state_ == State::kEnding;
  if (is_pending) Report(std::exchange(done_, nullptr), Restated(cause, Outcome::kUnknown));
}

void TransactionManager::TakeProducer(int64_t id, int16_t epoch) {
  sender_->SetTransactionalProducer(id, epoch);
  const MutexLock lock(mutex_);
  producer_id_ = id;
  epoch_ = epoch;
  needs_init_ = false;
}

void TransactionManager::Begin(Producer::TransactionDone done) {
  RelockableLock lock(mutex_);
  if (absl::Status refused = CheckStateLocked(State::kIdle); !refused.ok()) {
    lock.Unlock();
    Report(std::move(done), std::move(refused));
    return callbacks_->Schedule();
  }
  state_ = State::kBeginning;
  done_ = std::move(done);
  has_writes_ = false;
  failure_ = absl::OkStatus();
  const bool needs_init = needs_init_;
  wire::InitProducerIdRequest request{options_.transactional_id,
                                      static_cast<int32_t>(absl::ToInt64Milliseconds(options_.transaction_timeout)),
                                      producer_id_, epoch_};
  lock.Unlock();
  if (!needs_init) return Finish(State::kOpen, absl::OkStatus());
  Call<wire::InitProducerIdResponse>(
      std::move(request), [self = shared_from_this()](const absl::StatusOr<wire::InitProducerIdResponse>& response) {
        if (response.ok()) self->TakeProducer(response->producer_id, response->producer_epoch);
        self->Finish(response.ok() ? State::kOpen : State::kIdle, response.status());
      });
}

absl::Status TransactionManager::Admit(Producer::Done* done) {
  const MutexLock lock(mutex_);
  if (absl::Status refused = CheckStateLocked(State::kOpen); !refused.ok()) return refused;
  has_writes_ = true;
  ++records_in_flight_;
  *done = [weak = weak_from_this(), done = std::move(*done)](absl::StatusOr<RecordPosition> result) mutable {
    if (const std::shared_ptr<TransactionManager> self = weak.lock()) {
      if (!done) self->unreported_->Note(result.status());  // before the transaction's end, which may take it back
      self->OnRecordDone(result.status());
    }
    if (done) std::move(done)(std::move(result));
  };
  return absl::OkStatus();
}

void TransactionManager::OnRecordLost(const absl::Status& cause) {
  const MutexLock lock(mutex_);
  if (state_ == State::kOpen) failure_.Update(cause);
}

void TransactionManager::OnRecordDone(const absl::Status& status) {
  {
    const MutexLock lock(mutex_);
    failure_.Update(status);
    if (--records_in_flight_ > 0 || state_ != State::kEnding) return;
  }
  CommitOffsets();
}

void TransactionManager::End(bool commit, TransactionOffsets offsets, Producer::TransactionDone done) {
  RelockableLock lock(mutex_);
  absl::Status refused = CheckStateLocked(State::kOpen);
  if (refused.ok() && offsets.group_id.empty() && !offsets.positions.empty()) {
    refused = MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "the offsets have no group_id");
  }
  if (!refused.ok()) {
    lock.Unlock();
    Report(std::move(done), std::move(refused));
    return callbacks_->Schedule();
  }
  state_ = State::kEnding;
  done_ = std::move(done);
  commits_ = commit;
  offsets_ = std::move(offsets);
  const bool waits = records_in_flight_ > 0;
  lock.Unlock();
  if (!waits) CommitOffsets();
}

void TransactionManager::CommitOffsets() {
  const std::optional<NodeView> view = node_->View();
  if (!view.has_value()) return;
  wire::TxnOffsetCommitRequest request;
  {
    const MutexLock lock(mutex_);
    if (!failure_.ok()) offsets_ = {};
    has_writes_ = has_writes_ || !offsets_.positions.empty();
    request = {options_.transactional_id,  offsets_.group_id,         producer_id_, epoch_,
               offsets_.member.generation, offsets_.member.member_id, std::nullopt, {}};
    const auto* epochs = static_cast<const ReadEpochs*>(offsets_.member.read_epochs.get());
    for (const auto& [partition, offset] : offsets_.positions) {
      const Epoch epoch = epochs == nullptr ? kNoLeaderEpoch : epochs->Find(*view->image, partition, offset);
      const std::optional<TopicInfo> topic = view->image->FindTopic(partition.topic);
      request.topics.push_back({partition.topic,
                                topic.has_value() ? topic->id.value() : Uuid(),
                                {{partition.partition, offset.value(), epoch.value(), ""}}});
    }
  }
  if (request.topics.empty()) return SendEndTxn();
  Call<wire::TxnOffsetCommitResponse>(
      std::move(request), [self = shared_from_this()](const absl::StatusOr<wire::TxnOffsetCommitResponse>& response) {
        {
          const MutexLock lock(self->mutex_);
          self->failure_.Update(response.status());
        }
        self->SendEndTxn();
      });
}

void TransactionManager::SendEndTxn() {
  RelockableLock lock(mutex_);
  const absl::Status failed = commits_ && !failure_.ok()
                                  ? Restated(failure_, Outcome::kNotApplied, "the transaction is aborted: ")
                                  : absl::OkStatus();
  if (!failed.ok() && done_ != nullptr) unreported_->Forget(failure_);
  wire::EndTxnRequest request{options_.transactional_id, producer_id_, epoch_, commits_ && failed.ok()};
  const bool has_writes = has_writes_;
  needs_init_ = has_writes;
  lock.Unlock();
  if (!has_writes) return Finish(State::kIdle, failed);
  Call<wire::EndTxnResponse>(
      std::move(request), [self = shared_from_this(), failed](const absl::StatusOr<wire::EndTxnResponse>& response) {
        if (response.ok()) self->TakeProducer(response->producer_id, response->producer_epoch);
        if (failed.ok()) return self->Finish(State::kIdle, response.status());
        // The transaction was aborted because a record or the offset commit failed. If EndTxn shows that the producer
        // is fenced, report the fencing instead. It is the root cause, and the application must react to it.
        const bool is_fenced = KafkaErrorOf(response.status()) == wire::kProducerFenced;
        self->Finish(State::kIdle, is_fenced ? Restated(response.status(), Outcome::kNotApplied) : failed);
      });
}

}  // namespace quorate::client
