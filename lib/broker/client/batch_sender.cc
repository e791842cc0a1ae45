#include "broker/client/batch_sender.h"

#include <algorithm>
#include <deque>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/restated.h"
#include "base/retry.h"
#include "broker/batches/compression.h"
#include "broker/batches/record_batch.h"
#include "broker/batches/records.h"
#include "cluster/client/errors.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::client {

// The producer id, epoch and sequence number that go into a batch's header (KIP-98). The id is -1 if the producer isn't
// idempotent.
struct ProducerStamp {
  int64_t id = -1;
  int16_t epoch = -1;
  int32_t sequence = -1;  // the next record's sequence number
  bool transactional = false;
};

// A batch of one partition's records. Each record is encoded when it is added. The batch is compressed once, before the
// first attempt to send it. Each retry sends a new copy of the bytes, because a broker in the same process keeps the
// buffer and modifies it in place.
class OutgoingBatch {
 public:
  OutgoingBatch(wire::Compression compression, Instant deadline)
      : compression_(compression), deadline_(deadline), builder_({.compression = compression}) {}

  // `bytes` is the amount that the record counts toward the producer's memory limit.
  void Add(const wire::NewRecord& record, size_t bytes, Producer::Done&& done) {
    builder_.Add(record);
    done_.push_back(std::move(done));
    sizes_.push_back(bytes);
  }

  // Reserves space for as many records and bytes as `previous` has.
  void ReserveLike(const OutgoingBatch& previous) {
    done_.reserve(previous.done_.size());
    sizes_.reserve(previous.done_.size());
    builder_.Reserve(previous.size() + previous.size() / 16);
  }

  [[nodiscard]] int32_t count() const { return static_cast<int32_t>(done_.size()); }
  [[nodiscard]] size_t size() const { return encoded_ == nullptr ? builder_.size() : size_; }  // before compression
  [[nodiscard]] size_t charge(size_t record) const { return sizes_[record]; }
  [[nodiscard]] Instant deadline() const { return deadline_; }  // the oldest record's deadline
  [[nodiscard]] Outcome outcome() const { return may_be_stored ? Outcome::kUnknown : Outcome::kNotApplied; }

  // Returns the encoded batch for one attempt. No record can be added afterwards.
  std::shared_ptr<std::string> Encode(const ProducerStamp& stamp);
  // Moves the records into new batches of about `size` bytes, after which this batch can't be used. If there are at
  // least two records, the result has at least two batches, even if all records would fit in `size`. If the records
  // can't be decompressed, the result is empty and this batch keeps them.
  std::vector<std::shared_ptr<OutgoingBatch>> Split(size_t size);
  // The records' callbacks, in their order.
  std::vector<Producer::Done>& callbacks() { return done_; }

  int attempts = 0;
  Backoff backoff{absl::Milliseconds(5), absl::Milliseconds(100)};  // the maximum is Kafka's default retry.backoff.ms
  bool may_be_stored = false;                                       // the leader may already have the batch

 private:
  const wire::Compression compression_;
  const Instant deadline_;
  wire::BatchBuilder builder_;
  std::vector<Producer::Done> done_;
  std::vector<size_t> sizes_;             // the bytes that each record counts toward the memory limit
  std::shared_ptr<std::string> encoded_;  // null before the first attempt
  size_t size_ = 0;                       // the uncompressed size; 0 before the first attempt
  wire::BatchHeader header_;              // the header that the last attempt sent
};

std::shared_ptr<std::string> OutgoingBatch::Encode(const ProducerStamp& stamp) {
  if (encoded_ == nullptr) {
    size_ = builder_.size();
    encoded_ = std::make_shared<std::string>(builder_.Build());
    builder_ = wire::BatchBuilder({});
    header_ = wire::ReadBatchHeader(encoded_->data());
  } else {
    encoded_ = std::make_shared<std::string>(*encoded_);
  }
  if (stamp.id != header_.producer_id || stamp.epoch != header_.producer_epoch ||
      stamp.sequence != header_.base_sequence) {
    if (stamp.transactional) header_.attributes |= wire::kTransactionalBit;
    header_.producer_id = stamp.id;
    header_.producer_epoch = stamp.epoch;
    header_.base_sequence = stamp.sequence;
    header_.crc = wire::CrcOf(header_, absl::string_view(*encoded_).substr(wire::kBatchHeaderBytes));
  }
  // Always rewrite the whole header. The bytes were copied from the previous attempt, and a broker in the same process
  // may have changed any header field in them.
  wire::WriteBatchHeader(header_, encoded_->data());
  return encoded_;
}

std::vector<std::shared_ptr<OutgoingBatch>> OutgoingBatch::Split(size_t size) {
  std::vector<std::shared_ptr<OutgoingBatch>> parts;
  const absl::StatusOr<std::string> records =
      wire::Decompress(static_cast<wire::Compression>(header_.codec()),
                       absl::string_view(*encoded_).substr(wire::kBatchHeaderBytes), size_);
  if (!records.ok()) return parts;
  wire::RecordReader reader(*records);
  for (size_t i = 0; i < done_.size(); ++i) {
    const std::optional<wire::RecordView> view = reader.Next();
    wire::NewRecord record{header_.base_timestamp + view->timestamp_delta, view->key, view->value, {}};
    wire::HeaderReader headers(*view);
    while (const std::optional<wire::HeaderView> header = headers.Next()) {
      record.headers.emplace_back(header->key, header->value);
    }
    const bool is_half = parts.size() == 1 && i >= done_.size() / 2;
    if (parts.empty() || is_half || parts.back()->size() + sizes_[i] > size) {
      parts.push_back(std::make_shared<OutgoingBatch>(compression_, deadline_));
    }
    parts.back()->Add(record, sizes_[i], std::move(done_[i]));
  }
  done_.clear();
  return parts;
}

struct BatchSender::Partition {
  std::string topic;
  int32_t index = 0;
  std::deque<BatchPtr> waiting;  // batches not yet sent; new records go into the last batch while it has space
  BatchPtr in_flight;
  // Incremented for each new batch in flight. Every callback about a batch carries a Turn, which holds a copy of this
  // number. If the copy is outdated, the callback is about an earlier batch, and is ignored.
  uint64_t turn = 0;
  ProducerStamp stamp;         // the producer id, epoch and sequence number for the next batch
  size_t batch_bytes_max = 0;  // halved when the leader refuses a batch as too large
  // Why the last attempt has failed; empty after a success. It also explains the batches that expire while they wait.
  std::string last_cause;
};

namespace {

constexpr absl::Duration kProduceTimeoutMax = absl::Seconds(30);  // Kafka's default request.timeout.ms
constexpr size_t kBatchBytesMin = 1024;

// Whether `error` means that the leader expected a different producer id, epoch or sequence. Such an error proves that
// the current leader hasn't stored any earlier attempt of the batch. If the leader had the batch, it would recognize
// the retry as a duplicate and report success.
bool IsProducerStateMismatch(wire::ErrorCode error) {
  return error == wire::kOutOfOrderSequenceNumber || error == wire::kInvalidProducerEpoch ||
         error == wire::kUnknownProducerId;
}

bool IsTooLarge(wire::ErrorCode error) { return error == wire::kMessageTooLarge || error == wire::kRecordListTooLarge; }

}  // namespace

// ---- The buffer ----------------------------------------------------------------------------------------

void BufferBudget::Release(size_t bytes) {
  if (used_.fetch_sub(bytes) - bytes >= wake_below_.load()) return;
  const MutexLock lock(mutex_);
  wake_below_ = 0;
  freed_.NotifyAll();
}

void BufferBudget::AwaitSpace(size_t bytes, absl::Duration timeout) {
  const size_t below = max_ - std::clamp(bytes, max_ / 8, max_) + 1;
  const MutexLock lock(mutex_);
  wake_below_ = std::max(wake_below_.load(), below);
  if (used_.load() >= below) freed_.WaitFor(mutex_, timeout);
}

// ---- Batches -------------------------------------------------------------------------------------------

BatchSender::PartitionPtr BatchSender::AddPartition(absl::string_view topic, int32_t index) {
  auto partition = std::make_shared<Partition>();
  partition->topic = std::string(topic);
  partition->index = index;
  partition->batch_bytes_max = options_.batch_bytes;
  const MutexLock lock(mutex_);
  return partitions_.emplace_back(std::move(partition));
}

BatchSender::Turn BatchSender::Append(const PartitionPtr& partition, const wire::NewRecord& record, size_t bytes,
                                      absl::FunctionRef<Instant()> deadline, Producer::Done&& done) {
  const MutexLock lock(mutex_);
  std::deque<BatchPtr>& waiting = partition->waiting;
  if (waiting.empty() || waiting.back()->size() + bytes > partition->batch_bytes_max) {
    auto next = std::make_shared<OutgoingBatch>(static_cast<wire::Compression>(options_.compression), deadline());
    // Reserve space only under sustained load, when two full batches are already waiting. Reserving earlier would
    // double the memory that a short burst uses.
    if (waiting.size() >= 2) next->ReserveLike(*waiting.back());
    waiting.push_back(std::move(next));
  }
  waiting.back()->Add(record, bytes, std::move(done));
  return partition->in_flight == nullptr ? StartNextLocked(partition) : Turn();
}

BatchSender::Turn BatchSender::StartNextLocked(const PartitionPtr& partition) {
  // Increment the turn number even if no batch is waiting, so that late responses to the previous batch are ignored.
  ++partition->turn;
  if (partition->waiting.empty()) return {};
  partition->in_flight = std::move(partition->waiting.front());
  partition->waiting.pop_front();
  WatchLocked(partition->in_flight->deadline());
  return {partition, partition->turn};
}

bool BatchSender::IsCurrentLocked(const Turn& turn) const { return !closed_ && turn.partition->turn == turn.number; }

BatchSender::BatchPtr BatchSender::BatchOf(const Turn& turn) {
  if (turn.partition == nullptr) return nullptr;
  const MutexLock lock(mutex_);
  return IsCurrentLocked(turn) ? turn.partition->in_flight : nullptr;
}

void BatchSender::ForEachLastCallback(absl::FunctionRef<void(Producer::Done*)> visit) {
  const MutexLock lock(mutex_);
  for (const PartitionPtr& partition : partitions_) {
    const BatchPtr& last = partition->waiting.empty() ? partition->in_flight : partition->waiting.back();
    if (last != nullptr && !last->callbacks().empty()) visit(&last->callbacks().back());
  }
}

void BatchSender::Close(const absl::Status& cause) {
  const auto fail = [&](OutgoingBatch& batch, Outcome outcome) {
    const absl::Status status = Restated(cause, outcome);
    for (Producer::Done& done : batch.callbacks()) callbacks_->Push({std::move(done), status});
  };
  const MutexLock lock(mutex_);
  closed_ = true;
  for (const PartitionPtr& partition : partitions_) {
    if (partition->in_flight != nullptr) fail(*partition->in_flight, Outcome::kUnknown);
    for (const BatchPtr& batch : partition->waiting) fail(*batch, Outcome::kNotApplied);
  }
  partitions_.clear();
  waiting_for_id_.clear();
}

// ---- Sending -------------------------------------------------------------------------------------------

void BatchSender::Send(const Turn& turn) {
  const BatchPtr batch = BatchOf(turn);
  if (batch == nullptr) return;
  const std::optional<NodeView> view = node_->View();
  if (!view.has_value()) return;
  if (view->now >= batch->deadline()) {
    return Expire(turn, batch->outcome(), absl::StrCat("delivery_timeout passed after ", batch->attempts, " attempts"));
  }
  const std::optional<TopicInfo> topic = view->image->FindTopic(turn.partition->topic);
  const std::optional<PartitionInfo> info =
      topic.has_value() ? view->image->FindPartition(topic->id, turn.partition->index) : std::nullopt;
  if (!info.has_value()) {
    const std::string text = absl::StrCat("the topic ", turn.partition->topic, " was deleted");
    return Complete(turn, RecordError(wire::kUnknownTopicOrPartition, batch->outcome(), text));
  }
  if (!view->serves_records) return RetryLater(turn, "this broker hasn't started yet");
  if (info->leader == kNoNode) return RetryLater(turn, "the partition has no leader");
  if (!options_.idempotence || HasProducerId(turn)) Produce(turn, batch, topic->id, info->leader, view->now);
}

void BatchSender::SendOnWorker(const Turn& turn) {
  if (turn.partition != nullptr) node_->Post([self = shared_from_this(), turn] { self->Send(turn); });
}

void BatchSender::RetryLater(const Turn& turn, absl::string_view cause) {
  const Instant now = node_->Now().value_or(Instant());
  const MutexLock lock(mutex_);
  if (!IsCurrentLocked(turn)) return;
  Partition& partition = *turn.partition;
  // An attempt that the deadline has cut short says less than the one before it.
  const bool is_cut_short = now + absl::Milliseconds(1) >= partition.in_flight->deadline();
  if (!is_cut_short || partition.last_cause.empty()) partition.last_cause = std::string(cause);
  node_->PostAfter(partition.in_flight->backoff.Next(), [self = shared_from_this(), turn] { self->Send(turn); });
}

void BatchSender::Expire(const Turn& turn, Outcome outcome, absl::string_view text) {
  const Partition& partition = *turn.partition;
  std::string message = absl::StrCat(partition.topic, "-", partition.index, ": ", text);
  {
    const MutexLock lock(mutex_);
    if (!partition.last_cause.empty()) absl::StrAppend(&message, "; the last cause: ", partition.last_cause);
  }
  Complete(turn, MakeError(Reason::kDeadlineExceeded, outcome, message));
}

void BatchSender::Produce(const Turn& turn, const BatchPtr& batch, const TopicId& topic, NodeId leader, Instant now) {
  ProducerStamp stamp;
  {
    const MutexLock lock(mutex_);
    stamp = turn.partition->stamp;
  }
  const std::shared_ptr<std::string> bytes = batch->Encode(stamp);
  ++batch->attempts;
  wire::ProduceRequest request;
  if (stamp.transactional) request.transactional_id = options_.transactional_id;
  request.acks = static_cast<int16_t>(options_.acks);
  request.timeout_ms =
      static_cast<int32_t>(absl::ToInt64Milliseconds(std::min(batch->deadline() - now, kProduceTimeoutMax)));
  request.topic_data.resize(1);
  request.topic_data[0].name = turn.partition->topic;
  request.topic_data[0].topic_id = topic.value();  // newer versions name the topic by id
  request.topic_data[0].partition_data.push_back({turn.partition->index, *bytes});
  node_->Produce(leader, std::move(request), bytes, batch->deadline(),
                 [self = shared_from_this(), turn](const absl::StatusOr<wire::ProduceResponse>& response) {
                   self->OnResponse(turn, response);
                 });
}

// ---- The producer id -----------------------------------------------------------------------------------

bool BatchSender::HasProducerId(const Turn& turn) {
  {
    const MutexLock lock(mutex_);
    ProducerStamp& stamp = turn.partition->stamp;
    if (stamp.id < 0 && producer_id_ >= 0) stamp = {producer_id_, first_epoch_, 0, !options_.transactional_id.empty()};
    if (stamp.id >= 0) return true;
    waiting_for_id_.push_back(turn);
    if (std::exchange(requests_id_, true)) return false;
  }
  node_->InitProducerId({}, [self = shared_from_this()](const absl::StatusOr<wire::InitProducerIdResponse>& response) {
    self->OnProducerId(response);
  });
  return false;
}

void BatchSender::OnProducerId(const absl::StatusOr<wire::InitProducerIdResponse>& response) {
  const absl::Status status = response.ok() ? KafkaStatus(response->error_code, std::nullopt) : response.status();
  const int64_t id = status.ok() ? response->producer_id : -1;
  std::vector<Turn> waiting;
  {
    const MutexLock lock(mutex_);
    requests_id_ = false;
    if (id >= 0) producer_id_ = id;
    waiting.swap(waiting_for_id_);
  }
  for (const Turn& turn : waiting) {
    id >= 0 ? SendOnWorker(turn) : RetryLater(turn, absl::StrCat("the producer has no id yet: ", status.message()));
  }
}

void BatchSender::SetTransactionalProducer(int64_t id, int16_t epoch) {
  const MutexLock lock(mutex_);
  producer_id_ = id;
  first_epoch_ = epoch;
  for (const PartitionPtr& partition : partitions_) partition->stamp = {};
}

void BatchSender::BumpEpochLocked(Partition* partition) {
  ProducerStamp& stamp = partition->stamp;
  if (stamp.id < 0 || stamp.transactional) return;  // a transactional producer aborts its transaction instead
  if (stamp.epoch < INT16_MAX) {
    stamp = {stamp.id, static_cast<int16_t>(stamp.epoch + 1), 0};
  } else {
    if (producer_id_ == stamp.id) producer_id_ = -1;
    stamp = {};
  }
}

// ---- Responses -----------------------------------------------------------------------------------------

void BatchSender::OnResponse(const Turn& turn, const absl::StatusOr<wire::ProduceResponse>& response) {
  const BatchPtr batch = BatchOf(turn);
  if (batch == nullptr) return;
  if (!response.ok()) {
    batch->may_be_stored |= OutcomeOf(response.status()) == Outcome::kUnknown;
    const bool may_repeat = options_.idempotence || !batch->may_be_stored;
    return may_repeat ? RetryLater(turn, response.status().message()) : Complete(turn, response.status());
  }
  if (response->responses.size() != 1 || response->responses[0].partition_responses.size() != 1) {
    return Complete(
        turn, MakeError(Reason::kCorruption, Outcome::kUnknown, "the Produce response doesn't match the request"));
  }
  const wire::ProduceResponse::PartitionProduceResponse& result = response->responses[0].partition_responses[0];
  if (result.error_code == wire::kNone) return Complete(turn, Offset(result.base_offset));
  OnError(turn, batch.get(), result);
}

void BatchSender::OnError(const Turn& turn, OutgoingBatch* batch,
                          const wire::ProduceResponse::PartitionProduceResponse& result) {
  // An error response with an offset means that the leader appended the batch before the error occurred. The batch may
  // then survive, even if the leader changes.
  batch->may_be_stored |= result.base_offset >= 0;
  const absl::Status cause = KafkaStatus(result.error_code, result.error_message);
  if (IsProducerStateMismatch(result.error_code) && options_.idempotence && options_.transactional_id.empty()) {
    batch->may_be_stored = false;
    {
      const MutexLock lock(mutex_);
      BumpEpochLocked(turn.partition.get());
    }
    return RetryLater(turn, cause.message());
  }
  if ((IsTooLarge(result.error_code) || !result.record_errors.empty()) && batch->count() > 1 && !batch->may_be_stored) {
    return Split(turn, IsTooLarge(result.error_code));
  }
  const bool may_repeat = options_.idempotence || !batch->may_be_stored;
  if (RetryConditionOfKafkaError(result.error_code) != RetryCondition::kNone && may_repeat)
    return RetryLater(turn, cause.message());
  std::string message = absl::StrCat(turn.partition->topic, "-", turn.partition->index, " refused the records");
  if (result.error_message.has_value()) absl::StrAppend(&message, ": ", *result.error_message);
  Complete(turn, RecordError(result.error_code, batch->outcome(), message));
}

// Splits a batch that the leader has refused, either for its size or because some records are invalid. The parts are
// sent separately, so that the valid records still get stored.
void BatchSender::Split(const Turn& turn, bool is_too_large) {
  Turn next;
  {
    const MutexLock lock(mutex_);
    if (!IsCurrentLocked(turn)) return;
    Partition& partition = *turn.partition;
    const BatchPtr batch = std::exchange(partition.in_flight, nullptr);
    if (is_too_large) {
      partition.batch_bytes_max =
          std::max<size_t>(std::min(partition.batch_bytes_max, batch->size()) / 2, kBatchBytesMin);
    }
    std::vector<BatchPtr> parts = batch->Split(partition.batch_bytes_max);
    // The split fails if decompression runs out of memory. Resend the whole batch, and split it at the next refusal.
    if (parts.empty()) parts = {batch};
    partition.waiting.insert(partition.waiting.begin(), parts.begin(), parts.end());
    next = StartNextLocked(turn.partition);
  }
  SendOnWorker(next);
}

void BatchSender::Complete(const Turn& turn, const absl::StatusOr<Offset>& result) {
  Turn next;
  {
    const MutexLock lock(mutex_);
    if (!IsCurrentLocked(turn)) return;
    Partition& partition = *turn.partition;
    const BatchPtr batch = std::exchange(partition.in_flight, nullptr);
    std::vector<Producer::Done>& done = batch->callbacks();
    callbacks_->PushAll(done.size(), [&](size_t i) -> Delivery {
      if (!result.ok()) return {std::move(done[i]), result.status(), &budget_, batch->charge(i)};
      // If the response has no base offset, every record's callback gets kNoOffset.
      const Offset offset = *result < Offset(0) ? kNoOffset : *result + static_cast<int64_t>(i);
      return {std::move(done[i]), RecordPosition{partition.index, offset}, &budget_, batch->charge(i)};
    });
    if (result.ok()) partition.last_cause.clear();
    if (result.ok() && partition.stamp.id >= 0) {
      // Sequences wrap around to 0.
      partition.stamp.sequence = static_cast<int32_t>((int64_t{partition.stamp.sequence} + batch->count()) & INT32_MAX);
    } else if (!result.ok() && OutcomeOf(result.status()) == Outcome::kUnknown) {
      // The leader may or may not have this batch, so the producer can't tell which sequence number the leader expects
      // next. Bump the epoch, which restarts the sequence at 0.
      BumpEpochLocked(&partition);
    }
    next = StartNextLocked(turn.partition);
  }
  callbacks_->Schedule();
  SendOnWorker(next);
}

// Starts a timer that fails overdue batches. The timer matters only if the leader's disk hangs. In every other case, a
// response or an error arrives by the batch's deadline.
void BatchSender::WatchLocked(Instant deadline) {
  if (deadline >= watched_) return;
  watched_ = deadline;
  node_->PostAt(deadline + kResponseGrace, [weak = weak_from_this(), deadline] {
    if (const std::shared_ptr<BatchSender> self = weak.lock()) self->ExpireLateBatches(deadline);
  });
}

void BatchSender::ExpireLateBatches(Instant watched) {
  const std::optional<Instant> now = node_->Now();
  if (!now.has_value()) return;
  std::vector<Turn> late;
  {
    const MutexLock lock(mutex_);
    if (watched != watched_) return;  // a newer timer has replaced this timer
    watched_ = Instant::Infinite();
    Instant earliest = Instant::Infinite();
    for (const PartitionPtr& partition : partitions_) {
      if (partition->in_flight == nullptr) continue;
      const Instant deadline = partition->in_flight->deadline();
      if (*now >= deadline + kResponseGrace) {
        late.push_back({partition, partition->turn});
      } else {
        earliest = std::min(earliest, deadline);
      }
    }
    if (!earliest.is_infinite()) WatchLocked(earliest);
  }
  for (const Turn& turn : late) {
    Expire(turn, Outcome::kUnknown, "the partition's leader didn't respond within delivery_timeout");
  }
}

}  // namespace quorate::client
