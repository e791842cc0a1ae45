#include "node/batch_sender.h"

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/retry.h"
#include "node/record_errors.h"
#include "partition/batch_info.h"
#include "quorate/status.h"
#include "wire/errors.h"
#include "wire/messages/init_producer_id.h"

namespace quorate::node {
namespace {

constexpr int16_t kSendVersion = 12;  // the last one that names topics
constexpr int16_t kInitProducerIdVersion = 4;
constexpr absl::Duration kTryMax = absl::Seconds(30);  // request.timeout.ms
constexpr size_t kBatchBytesMin = 1024;
constexpr absl::Duration kBackoffMin = absl::Milliseconds(5);
constexpr absl::Duration kBackoffMax = absl::Milliseconds(100);  // retry.backoff.ms
constexpr absl::Duration kResponseLateMax = absl::Seconds(5);    // beyond its deadline

// The leader's state for this producer differs from ours. So it doesn't have the batch, whatever became of earlier
// attempts at other leaders.
bool IsOutOfStep(wire::ErrorCode error) {
  return error == wire::kOutOfOrderSequenceNumber || error == wire::kInvalidProducerEpoch ||
         error == wire::kUnknownProducerId;
}

bool IsTooLarge(wire::ErrorCode error) { return error == wire::kMessageTooLarge || error == wire::kRecordListTooLarge; }

absl::Status Expired(const OutgoingBatch& batch) {
  return MakeError(Reason::kDeadlineExceeded, batch.may_be_stored ? Outcome::kUnknown : Outcome::kNotApplied,
                   absl::StrCat("delivery_timeout passed after ", batch.tries, " tries"));
}

}  // namespace

BatchSender::PartitionPtr BatchSender::AddPartition(absl::string_view topic, int32_t index) {
  auto partition = std::make_shared<Partition>();
  partition->topic = std::string(topic);
  partition->index = index;
  partition->batch_bytes_max = state_->options.batch_bytes;
  return partitions_.emplace_back(std::move(partition));
}

void BatchSender::Clear() {
  partitions_.clear();
  without_id_.clear();
}

BatchSender::Turn BatchSender::Begin(const PartitionPtr& partition) {
  ++partition->turn;  // even without a next batch, so that a late response for the last one is ignored
  if (partition->waiting.empty()) return {};
  partition->in_flight = std::move(partition->waiting.front());
  partition->waiting.pop_front();
  Watch(partition->in_flight->deadline());
  return {partition, partition->turn};
}

void BatchSender::Try(const Turn& turn) {
  if (turn.partition == nullptr) return;
  BatchPtr batch;
  {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    if (!state_->ended.ok() || turn.partition->turn != turn.number) return;
    batch = turn.partition->in_flight;
  }
  state_->access->Enter([&](const RecordAccess::Parts& node) {
    if (node.clock->Now() >= batch->deadline()) return Finish(turn, Expired(*batch));
    const MetadataImagePtr image = node.image();
    const std::optional<TopicInfo> topic = image->FindTopic(turn.partition->topic);
    const std::optional<PartitionInfo> info =
        topic.has_value() ? image->FindPartition(topic->id, turn.partition->index) : std::nullopt;
    if (!info.has_value()) {
      const Outcome outcome = batch->may_be_stored ? Outcome::kUnknown : Outcome::kNotApplied;
      const std::string text = absl::StrCat("the topic ", turn.partition->topic, " was deleted");
      return Finish(turn, RecordError(wire::kUnknownTopicOrPartition, outcome, text));
    }
    if (node.replicas == nullptr || info->leader == kNoNode) return TryLater(turn);
    if (!state_->options.idempotence || HasId(node, turn)) Append(node, turn, batch, topic->id, info->leader);
  });
}

void BatchSender::TryLater(const Turn& turn) {
  const std::lock_guard<std::mutex> lock(state_->mutex);
  if (!state_->ended.ok() || turn.partition->turn != turn.number) return;
  int& backoffs = turn.partition->in_flight->backoffs;
  const absl::Duration backoff = std::min(kBackoffMin * (1 << backoffs), kBackoffMax);
  if (backoff < kBackoffMax) ++backoffs;
  state_->access->PostAfter(backoff, [self = shared_from_this(), turn] { self->Try(turn); });
}

void BatchSender::Append(const RecordAccess::Parts& node, const Turn& turn, const BatchPtr& batch, const TopicId& topic,
                         NodeId leader) {
  ProducerStamp stamp;
  {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    stamp = turn.partition->stamp;
  }
  const std::shared_ptr<std::string> bytes = batch->ForTry(stamp);
  ++batch->tries;
  const absl::Duration left = std::min(batch->deadline() - node.clock->Now(), kTryMax);
  wire::ProduceRequest request;
  request.acks = static_cast<int16_t>(state_->options.acks);
  request.timeout_ms = static_cast<int32_t>(absl::ToInt64Milliseconds(left));
  request.topic_data.resize(1);
  request.topic_data[0].name = turn.partition->topic;
  request.topic_data[0].topic_id = topic.value();  // newer versions name the topic by id
  request.topic_data[0].partition_data.push_back({turn.partition->index, *bytes});
  if (leader != node.self) return Forward(node, turn, batch, leader, std::move(request), bytes);
  CallContext context;
  context.deadline = batch->deadline();
  context.listener = node.listener;
  node.replicas->Produce(
      context, kSendVersion, std::move(request), bytes,
      [self = shared_from_this(), turn](const wire::ProduceResponse& response) { self->OnAnswer(turn, response); });
}

void BatchSender::Forward(const RecordAccess::Parts& node, const Turn& turn, const BatchPtr& batch, NodeId leader,
                          wire::ProduceRequest request, std::shared_ptr<const void> bytes) {
  struct Sent {
    wire::ProduceRequest request;
    std::shared_ptr<const void> bytes;  // the request points into them
  };
  if (request.acks == 0) request.acks = 1;  // with acks=0 no response would complete the call
  const absl::Duration timeout = absl::Milliseconds(request.timeout_ms) + kResponseLateMax;
  const auto sent = std::make_shared<const Sent>(Sent{std::move(request), std::move(bytes)});
  using Answer = absl::StatusOr<broker::Received<wire::ProduceResponse>>;
  node.channel->Produce(leader, {sent, &sent->request}, timeout,
                        [self = shared_from_this(), turn, batch](const Answer& response) {
                          if (response.ok()) return self->OnAnswer(turn, *response->response);
                          batch->may_be_stored |= OutcomeOf(response.status()) == Outcome::kUnknown;
                          const bool may_repeat = self->state_->options.idempotence || !batch->may_be_stored;
                          may_repeat ? self->TryLater(turn) : self->Finish(turn, response.status());
                        });
}

// ---- The producer id -----------------------------------------------------------------------------------

bool BatchSender::HasId(const RecordAccess::Parts& node, const Turn& turn) {
  {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    ProducerStamp& stamp = turn.partition->stamp;
    if (stamp.id < 0 && producer_id_ >= 0) stamp = {producer_id_, 0, 0};
    if (stamp.id >= 0) return true;
    without_id_.push_back(turn);
    if (std::exchange(requesting_id_, true)) return false;
  }
  node.replicas->InitProducerId({}, kInitProducerIdVersion, {},
                                [self = shared_from_this()](const wire::InitProducerIdResponse& response) {
                                  self->OnProducerId(response.error_code == wire::kNone ? response.producer_id : -1);
                                });
  return false;
}

void BatchSender::OnProducerId(int64_t id) {
  std::vector<Turn> waiting;
  {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    requesting_id_ = false;
    if (id >= 0) producer_id_ = id;
    waiting.swap(without_id_);
  }
  for (const Turn& turn : waiting) {
    if (id >= 0) {
      state_->access->Post([self = shared_from_this(), turn] { self->Try(turn); });
    } else {
      TryLater(turn);
    }
  }
}

void BatchSender::BeginEpoch(Partition* partition) {
  ProducerStamp& stamp = partition->stamp;
  if (stamp.id < 0) return;
  if (stamp.epoch < INT16_MAX) {
    stamp = {stamp.id, static_cast<int16_t>(stamp.epoch + 1), 0};
  } else {
    if (producer_id_ == stamp.id) producer_id_ = -1;
    stamp = {};
  }
}

// ---- The outcome ----- ---------------------------------------------------------------------------------

void BatchSender::OnAnswer(const Turn& turn, const wire::ProduceResponse& response) {
  BatchPtr batch;
  {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    if (!state_->ended.ok() || turn.partition->turn != turn.number) return;
    batch = turn.partition->in_flight;
  }
  if (response.responses.size() != 1 || response.responses[0].partition_responses.size() != 1) {
    return Finish(turn, MakeError(Reason::kCorruption, Outcome::kUnknown, "the answer isn't about the batch"));
  }
  const wire::ProduceResponse::PartitionProduceResponse& slot = response.responses[0].partition_responses[0];
  if (slot.error_code == wire::kNone) return Finish(turn, Offset(slot.base_offset));
  OnError(turn, batch.get(), slot);
}

void BatchSender::OnError(const Turn& turn, OutgoingBatch* batch,
                          const wire::ProduceResponse::PartitionProduceResponse& slot) {
  // An error with an offset came after the batch was appended, so the next leader may have it.
  batch->may_be_stored |= slot.base_offset >= 0;
  if (IsOutOfStep(slot.error_code) && state_->options.idempotence) {
    batch->may_be_stored = false;
    {
      const std::lock_guard<std::mutex> lock(state_->mutex);
      BeginEpoch(turn.partition.get());
    }
    return TryLater(turn);
  }
  if (IsTooLarge(slot.error_code) && batch->count() > 1 && !batch->may_be_stored) return Split(turn);
  const bool may_repeat = state_->options.idempotence || !batch->may_be_stored;
  if (RetryConditionOfKafkaError(slot.error_code) != RetryCondition::kNone && may_repeat) return TryLater(turn);
  std::string message = absl::StrCat(turn.partition->topic, "-", turn.partition->index, " doesn't take the records");
  if (slot.error_message.has_value()) absl::StrAppend(&message, ": ", *slot.error_message);
  for (const auto& record : slot.record_errors) {
    if (record.batch_index_error_message.has_value()) {
      absl::StrAppend(&message, "; record ", record.batch_index, ": ", *record.batch_index_error_message);
    }
  }
  Finish(turn, RecordError(slot.error_code, batch->may_be_stored ? Outcome::kUnknown : Outcome::kNotApplied, message));
}

// The topic's size limit is below the size of this batch.
void BatchSender::Split(const Turn& turn) {
  Turn next;
  {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    Partition& partition = *turn.partition;
    if (!state_->ended.ok() || partition.turn != turn.number) return;
    const BatchPtr batch = std::exchange(partition.in_flight, nullptr);
    partition.batch_bytes_max =
        std::max<size_t>(std::min(partition.batch_bytes_max, batch->size()) / 2, kBatchBytesMin);
    std::vector<BatchPtr> parts = batch->Split(partition.batch_bytes_max);
    partition.waiting.insert(partition.waiting.begin(), parts.begin(), parts.end());
    next = Begin(turn.partition);
  }
  state_->access->Post([self = shared_from_this(), next] { self->Try(next); });
}

void BatchSender::Finish(const Turn& turn, const absl::StatusOr<Offset>& result) {
  Turn next;
  {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    Partition& partition = *turn.partition;
    if (!state_->ended.ok() || partition.turn != turn.number) return;
    const BatchPtr batch = std::exchange(partition.in_flight, nullptr);
    state_->buffered -= batch->bytes();
    int32_t index = 0;
    for (Producer::Done& done : batch->done()) {
      if (result.ok()) {
        // If the response has no offset, neither do the records.
        const Offset offset = *result < Offset(0) ? kNoOffset : *result + index++;
        state_->calls->Put({std::move(done), RecordPosition{partition.index, offset}});
      } else {
        state_->calls->Put({std::move(done), result.status()});
      }
    }
    if (result.ok()) {
      int32_t& sequence = partition.stamp.sequence;
      if (partition.stamp.id >= 0) sequence = partition::SequenceAfter(sequence, batch->count());
    } else if (OutcomeOf(result.status()) == Outcome::kUnknown) {
      BeginEpoch(&partition);
    }
    next = Begin(turn.partition);
  }
  state_->calls->Start();
  if (next.partition != nullptr) state_->access->Post([self = shared_from_this(), next] { self->Try(next); });
}

// A response arrives by the batch's deadline unless the disk hangs. This timer fails the batch in that case.
void BatchSender::Watch(Instant deadline) {
  if (std::exchange(watched_, true)) return;
  state_->access->PostAt(deadline + kResponseLateMax, [weak = weak_from_this()] {
    if (const std::shared_ptr<BatchSender> self = weak.lock()) self->FinishLate();
  });
}

void BatchSender::FinishLate() {
  Instant now;
  if (!state_->access->Enter([&now](const RecordAccess::Parts& node) { now = node.clock->Now(); })) return;
  std::vector<Turn> late;
  {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    watched_ = false;
    Instant earliest = Instant::Infinite();
    for (const PartitionPtr& partition : partitions_) {
      if (partition->in_flight == nullptr) continue;
      const Instant deadline = partition->in_flight->deadline();
      if (now >= deadline + kResponseLateMax) {
        late.push_back({partition, partition->turn});
      } else {
        earliest = std::min(earliest, deadline);
      }
    }
    if (!earliest.is_infinite()) Watch(earliest);
  }
  for (const Turn& turn : late) {
    Finish(turn, MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                           "the partition's leader didn't answer within delivery_timeout"));
  }
}

}  // namespace quorate::node
