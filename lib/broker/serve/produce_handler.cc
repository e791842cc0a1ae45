#include "broker/serve/produce_handler.h"

#include <algorithm>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "absl/hash/hash.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/problem_kinds.h"
#include "base/utf8.h"
#include "broker/batches/batch_check.h"
#include "broker/coordinator/transaction_verifier.h"
#include "broker/journal/decompression_turn.h"
#include "broker/replicas/batch_walk.h"
#include "broker/serve/leader_hints.h"
#include "cluster/partition/batch_info.h"
#include "wire/errors.h"

namespace quorate::broker {
namespace {

// How long a refused batch is remembered. When batch 1 is refused, the producer may already have sent batch 2. If
// batch 2 arrives within this time, it can be refused too, so that it isn't appended before the retry of batch 1.
constexpr absl::Duration kRefusalMemory = absl::Seconds(5);
constexpr size_t kRefusalsMax = 10'000;
constexpr absl::Duration kHeldCheckInterval = absl::Milliseconds(250);

using wire::ProduceRequest;
using wire::ProduceResponse;
using Slot = ProduceResponse::PartitionProduceResponse;

constexpr int16_t kProduceVersionWithAbortableErrors = 11;
constexpr int16_t kProduceVersionThatAddsPartitions = 12;
constexpr int16_t kProduceVersionWithTopicIds = 13;

void Refuse(wire::BatchError error, Slot* slot) {
  slot->error_code = error.code;
  slot->base_offset = -1;
  if (!error.message.empty()) slot->error_message = std::move(error.message);
  for (wire::BatchError::Record& record : error.records) {
    slot->record_errors.push_back({record.index, std::move(record.message)});
  }
}

// As in Kafka, these checks come before the leadership check (K-L2, K-L1, K-P9, K-T9).
wire::BatchError CheckRequest(const ProduceRequest& request, int16_t version, const TopicRules& rules,
                              std::optional<absl::string_view> records, wire::Batch* batch) {
  if (wire::BatchError error = wire::TakeProducedBatch(records, version, batch); !error.ok()) return error;
  if (request.acks < -1 || request.acks > 1) return {wire::kInvalidRequiredAcks, "acks must be 0, 1 or -1", {}};
  if (rules.internal) return {wire::kInvalidTopicException, "only brokers may write to internal topics", {}};
  if (!batch->header.is_transactional()) return {};
  if (!request.transactional_id.has_value()) {
    return {wire::kTransactionalIdAuthorizationFailed, "a transactional batch needs a transactional id", {}};
  }
  if (batch->header.producer_id < 0) return {wire::kInvalidRecord, "a transactional batch needs a producer id", {}};
  return {};
}

// Whether the response includes the log start offset. Kafka omits the offset if the error arises before the log is
// accessed, or is unrelated to the log.
bool ReportsLogStart(wire::ErrorCode error) {
  switch (error) {
    case wire::kUnknownTopicOrPartition:
    case wire::kNotLeaderOrFollower:
    case wire::kNotEnoughReplicas:
    case wire::kCorruptMessage:
    case wire::kMessageTooLarge:
    case wire::kRecordListTooLarge:
    case wire::kInvalidProducerIdMapping:
    case wire::kTransactionAbortable:
    case wire::kKafkaStorageError:
      return false;
    default:
      return true;
  }
}

// Prepares the batch for storage. Its bytes stay in the request's frame, unless `copies` is set or the topic
// requires another codec.
NewBatch ToStore(const wire::Batch& batch, const wire::AcceptedBatch& accepted, std::shared_ptr<const void> frame,
                 bool copies) {
  NewBatch out;
  out.info = ToInfo(accepted.header);
  if (accepted.repacked != nullptr || copies) {
    auto bytes = std::make_shared<std::string>(batch.bytes.substr(0, wire::kBatchHeaderBytes));
    bytes->append(accepted.records.data(), accepted.records.size());
    out.bytes = bytes->data();
    out.size = bytes->size();
    out.owner = std::move(bytes);
  } else {
    // Nothing else reads the frame any more, so its bytes may be changed in place.
    out.bytes = const_cast<char*>(batch.bytes.data());
    out.size = batch.bytes.size();
    out.owner = std::move(frame);
  }
  if (!accepted.as_sent) wire::WriteBatchHeader(accepted.header, out.bytes);
  return out;
}

// Counts a refused batch. Each error code is logged at most once every few seconds.
void ReportRefusal(const BrokerContext& context, const PartitionTable& table,
                   const ProduceResponse::TopicProduceResponse& topic, const Slot& slot) {
  if (slot.error_code == wire::kPolicyViolation) {
    constexpr char kKey[] = "quorate.partition.producers.max";
    context.problems->Note(context.clock->Now(),
                           LimitProblem("new producers", kKey, "Raise that limit, or reuse producers"), kKey);
  }
  if (slot.error_code == wire::kInvalidTimestamp) {
    // This is only a notice, because the fault may be one producer's.
    context.problems->Note(
        context.clock->Now(),
        MakeProblem("clients_refused/timestamps",
                    "records are refused, because their timestamps are too far from this node's clock"));
  }
  const uint64_t batches = context.metrics->CountRefusal(slot.error_code, context.clock->Now());
  if (batches == 0) return;
  const MetadataImagePtr image = table.image();
  const std::optional<TopicInfo> by_id = image->FindTopic(TopicId(topic.topic_id));
  // These errors only tell a client to refresh its metadata, so they aren't warnings.
  const bool is_routine = slot.error_code == wire::kNotLeaderOrFollower || slot.error_code == wire::kUnknownTopicId ||
                          slot.error_code == wire::kUnknownTopicOrPartition;
  const char* const usual_cause =
      slot.error_code == wire::kKafkaStorageError ? "the partition's disk is full, offline or hung" : "";
  context.log_sink->Write(
      is_routine ? LogLevel::kInfo : LogLevel::kWarning, "broker",
      absl::StrCat("event=produce_refused error=", KafkaErrorName(slot.error_code), " batches=", batches,
                   " topic=", QuotedText(by_id.has_value() ? by_id->name : absl::string_view(topic.name)),
                   " partition=", slot.index, " cause=", QuotedText(slot.error_message.value_or(usual_cause))));
}

}  // namespace

void RefusedBatches::Add(Instant now, size_t partition, const wire::BatchHeader& batch) {
  if (batch.producer_id < 0) return;
  const MutexLock lock(mutex_);
  until_ = now + kRefusalMemory;
  active_.store(true, std::memory_order_release);
  const Key key{partition, batch.producer_id, batch.producer_epoch};
  if (refusals_.size() >= kRefusalsMax) {
    // There are too many refusals to track individually, so drop all entries. HasPredecessor then returns true for
    // every producer, until the time overflow_until_.
    overflow_until_ = until_;
    refusals_.clear();
  }
  Refusal& refusal = refusals_[key];
  if (now >= refusal.until || !partition::IsSequenceAhead(batch.base_sequence, refusal.sequence)) {
    refusal.sequence = batch.base_sequence;
  }
  refusal.until = until_;
}

bool RefusedBatches::HasPredecessor(Instant now, size_t partition, const wire::BatchHeader& batch) {
  if (batch.producer_id < 0) return false;
  const MutexLock lock(mutex_);
  if (now >= until_) {
    refusals_.clear();
    active_.store(false, std::memory_order_release);
    return false;
  }
  if (now < overflow_until_) return true;
  const auto found = refusals_.find(Key{partition, batch.producer_id, batch.producer_epoch});
  return found != refusals_.end() && now < found->second.until &&
         partition::IsSequenceAhead(batch.base_sequence, found->second.sequence);
}

// One partition's batch, and its slot in the response.
struct ProduceHandler::Part {
  Pending* pending = nullptr;
  Slot* slot = nullptr;
  PartitionTable::LookupResult found;
  uint64_t records = 0;  // the batch's record count; 0 if it is invalid
  uint64_t bytes = 0;
  bool is_stored = false;  // false for a duplicate, although a duplicate succeeds

  void Finish(wire::ErrorCode error, Offset base);
};

// A Produce request that waits until each of its batches has succeeded or failed. `parts` has inline space for one
// batch, so the most common request needs only one allocation.
struct ProduceHandler::Pending {
  ProduceResponse response;
  absl::InlinedVector<Part, 1> parts;
  std::atomic<int> expected{1};
  std::shared_ptr<PartitionTable> table;
  BrokerContext* context = nullptr;  // `table` keeps the context alive
  std::string listener;
  ResponseCallback<ProduceResponse> respond;
  std::shared_ptr<PinnedFrames> pinned;               // null if the request has only one batch, which fills its frame
  uint64_t frame_bytes = 0;                           // the size of all batches, as sent
  bool copies = false;                                // the batches are copied out of the frame
  bool pins_frame = false;                            // at least one batch wasn't copied, and so keeps the frame alive
  std::shared_ptr<TransactionVerifier::Round> round;  // set while transactional batches are handed to the verifier

  void Done() {
    const int left = expected.fetch_sub(1, std::memory_order_acq_rel) - 1;
    if (!QUORATE_INVARIANT(left >= 0, "extra_responses=", -left) || left > 0) return;
    Count();
    AddLeaderHints(*table, listener, &response);
    std::move(respond)(std::move(response));
  }

  void Count() const {
    uint64_t records = 0;
    uint64_t bytes = 0;
    uint64_t stored_bytes = 0;
    const Part* part = parts.data();
    for (const ProduceResponse::TopicProduceResponse& topic : response.responses) {
      for (const Slot& slot : topic.partition_responses) {
        if (slot.error_code == wire::kNone) {
          records += part->records;
          bytes += part->bytes;
          part->found.partition->traffic().produced_records.Add(part->records);
          part->found.partition->traffic().produced_bytes.Add(part->bytes);
        } else {
          ReportRefusal(*context, *table, topic, slot);
        }
        if (part->is_stored) stored_bytes += part->bytes;
        ++part;
      }
    }
    context->metrics->produced_records.Add(records);
    context->metrics->produced_bytes.Add(bytes);
    if (pinned != nullptr) pinned->Count(pins_frame ? frame_bytes : 0, stored_bytes);
  }
};

void ProduceHandler::Part::Finish(wire::ErrorCode error, Offset base) {
  if (error != slot->error_code) {
    slot->record_errors.clear();
    slot->error_message.reset();
  }
  if (error == wire::kPolicyViolation) {
    slot->error_message =
        "the partition has reached its limit of idempotent producers (quorate.partition.producers.max); reuse "
        "producers, "
        "or lower producer.id.expiration.ms";
  }
  if (error == wire::kTransactionAbortable || error == wire::kInvalidTxnState) {
    slot->error_message = "the producer's open transaction doesn't include this batch or this partition";
  }
  slot->error_code = error;
  slot->base_offset = base.value();
  slot->log_start_offset = ReportsLogStart(error) ? found.partition->log_start().value() : -1;
  if (error != wire::kNone) slot->log_append_time_ms = -1;
  pending->Done();
}

void ProduceHandler::Produce(const CallContext& context, int16_t version, ProduceRequest request,
                             std::shared_ptr<const void> frame, ResponseCallback<ProduceResponse> respond) {
  const Instant now = context_->clock->Now();
  const Instant deadline = std::min(context.deadline, now + absl::Milliseconds(std::max(request.timeout_ms, 0)));
  const Instant flush_deadline = std::min(context.deadline, now + context_->options.request_timeout);
  Call call{context.listener,   deadline,         flush_deadline,    version,
            std::move(request), std::move(frame), std::move(respond)};
  if (!holds_.load(std::memory_order_acquire) && context_->journal->HasQueueSpace()) return Take(std::move(call));
  {
    const MutexLock lock(mutex_);
    held_.push_back(std::move(call));
    if (holds_.exchange(true, std::memory_order_acq_rel)) return;
  }
  TakeHeld();
}

void ProduceHandler::TakeHeld() {
  RelockableLock lock(mutex_);
  if (std::exchange(is_taking_, true)) return;
  while (!held_.empty()) {
    Call& first = held_.front();
    if (!stopped_ && !context_->journal->HasQueueSpace()) {
      first.is_overdue =
          context_->journal->WriteAge() > journal::kHungAfter || context_->clock->Now() >= first.flush_deadline;
      if (!first.is_overdue) break;
    }
    Call next = std::move(first);
    held_.pop_front();
    lock.Unlock();
    Take(std::move(next));
    lock.Lock();
  }
  is_taking_ = false;
  if (held_.empty()) return holds_.store(false, std::memory_order_release);
  lock.Unlock();
  AwaitQueueSpace();
}

void ProduceHandler::AwaitQueueSpace() {
  const auto resume = [this](std::atomic<bool>* awaits) {
    return [weak = weak_from_this(), awaits] {
      const std::shared_ptr<ProduceHandler> self = weak.lock();
      if (self == nullptr) return;
      *awaits = false;
      self->TakeHeld();
    };
  };
  if (!awaits_space_.exchange(true)) context_->journal->WhenQueueSpace(resume(&awaits_space_));
  if (!awaits_timer_.exchange(true)) {
    context_->executor->PostAt(context_->clock->Now() + kHeldCheckInterval, resume(&awaits_timer_));
  }
}

void ProduceHandler::Stop() {
  std::deque<Call> held;
  {
    const MutexLock lock(mutex_);
    stopped_ = true;
    held.swap(held_);
  }
  for (Call& call : held) Take(std::move(call));
}

void ProduceHandler::Take(Call call) {
  const InvariantWatch watch(context_.get(), "produce");
  auto pending = std::make_shared<Pending>();
  pending->table = table_;
  pending->context = context_.get();
  pending->listener = std::move(call.listener);
  pending->respond = std::move(call.respond);
  ProduceResponse& response = pending->response;
  response.responses.resize(call.request.topic_data.size());
  size_t count = 0;
  for (const ProduceRequest::TopicProduceData& topic : call.request.topic_data) count += topic.partition_data.size();
  pending->parts.resize(count);  // Sized once, so that pointers to the parts stay valid.
  if (count > 1) {
    pending->pinned = pinned_;
    pending->copies = pinned_->must_copy();
  }
  Part* part = pending->parts.data();
  for (size_t t = 0; t < call.request.topic_data.size(); ++t) {
    ProduceRequest::TopicProduceData& topic = call.request.topic_data[t];
    ProduceResponse::TopicProduceResponse& out = response.responses[t];
    out.partition_responses.resize(topic.partition_data.size());
    for (size_t p = 0; p < topic.partition_data.size(); ++p, ++part) {
      const int32_t index = topic.partition_data[p].index;
      part->pending = pending.get();
      part->slot = &out.partition_responses[p];
      part->slot->index = index;
      part->found = call.version >= kProduceVersionWithTopicIds ? table_->Find(TopicId(topic.topic_id), index)
                                                                : table_->Find(topic.name, index);
      TakeBatch(call, pending, part, topic, topic.partition_data[p].records);
    }
    out.name = std::move(topic.name);
    out.topic_id = topic.topic_id;
  }
  QUORATE_INVARIANT(part == pending->parts.data() + count, "parts=", count);
  if (const auto round = std::exchange(pending->round, nullptr)) verifier_->EndRound(round.get());
  pending->Done();
}

void ProduceHandler::TakeBatch(const Call& call, const std::shared_ptr<Pending>& pending, Part* part,
                               const ProduceRequest::TopicProduceData& topic,
                               std::optional<absl::string_view> records) {
  Slot* slot = part->slot;
  pending->frame_bytes += records.value_or("").size();
  const auto place = [&] { return absl::HashOf(topic.name, topic.topic_id, slot->index); };
  const auto refuse_for_now = [&](wire::ErrorCode error) {
    wire::Batch batch;
    if (wire::TakeProducedBatch(records, call.version, &batch).ok()) {
      refused_.Add(context_->clock->Now(), place(), batch.header);
    }
    Refuse({error, "", {}}, slot);
  };
  if (part->found.error != wire::kNone) return refuse_for_now(part->found.error);
  const TopicRules& rules = *part->found.rules;
  wire::Batch sent;
  if (wire::BatchError error = CheckRequest(call.request, call.version, rules, records, &sent); !error.ok()) {
    return Refuse(std::move(error), slot);
  }
  if (part->found.partition == nullptr) return refuse_for_now(wire::kNotLeaderOrFollower);
  wire::AcceptedBatch accepted;
  partition::Write write;
  write.acks = call.request.acks;
  write.deadline = call.deadline;
  write.flush_deadline = call.flush_deadline;
  write.follows_refusal = refused_.active() && refused_.HasPredecessor(context_->clock->Now(), place(), sent.header);
  write.producers_max = static_cast<size_t>(rules.settings.producers_max);
  const int64_t wall_ms = context_->WallMs();
  write.wall_ms = context_->StampMs(wall_ms);
  wire::BatchError error = journal::CheckBatchInTurn(sent, rules.batch, wall_ms, &accepted);
  if (error.ok() && static_cast<int64_t>(accepted.header.size()) > rules.settings.segment_bytes) {
    error = {wire::kRecordListTooLarge, "the batch is larger than segment.bytes", {}};
  }
  write.refused = error.code;
  NewBatch to_store;
  if (error.ok()) {
    if (rules.batch.log_append_time) slot->log_append_time_ms = wall_ms;
    to_store = ToStore(sent, accepted, call.frame, pending->copies);
    if (to_store.bytes == sent.bytes.data()) pending->pins_frame = true;
    part->records = static_cast<uint64_t>(accepted.header.records_count);
    part->bytes = to_store.size;
    to_store.is_stored = &part->is_stored;
    if (call.is_overdue && !context_->journal->HasQueueSpaceFor(part->found.partition->key())) {
      write.refused = wire::kKafkaStorageError;
    }
  } else {
    // Pass the refused write to the partition anyway. If this broker doesn't lead the partition, the client must get
    // NOT_LEADER_OR_FOLLOWER instead of the validation error (K-P8).
    Refuse(std::move(error), slot);
  }
  pending->expected.fetch_add(1, std::memory_order_relaxed);
  auto finish = [shared = std::shared_ptr<Part>(pending, part)](wire::ErrorCode result, Offset base) {
    shared->Finish(result, base);
  };
  if (!to_store.info.transactional) return part->found.partition->Append(std::move(to_store), write, std::move(finish));
  const bool adds_partition = call.version >= kProduceVersionThatAddsPartitions;
  to_store.info.bumps_epoch = adds_partition;
  if (pending->round == nullptr) pending->round = TransactionVerifier::BeginRound();
  verifier_->Append(pending->round, part->found.partition,
                    {*call.request.transactional_id, sent.header.producer_id, sent.header.producer_epoch,
                     adds_partition, call.version >= kProduceVersionWithAbortableErrors},
                    std::move(to_store), write, std::move(finish));
}

}  // namespace quorate::broker
