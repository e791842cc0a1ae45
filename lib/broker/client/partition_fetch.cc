#include "broker/client/partition_fetch.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/retry.h"
#include "broker/batches/record_batch.h"
#include "broker/batches/records.h"
#include "cluster/client/errors.h"
#include "wire/errors.h"

namespace quorate::client {
namespace {

constexpr absl::Duration kFetchWaitMax = absl::Minutes(5);
constexpr absl::Duration kFetchRetryInterval = absl::Milliseconds(10);
constexpr int32_t kListOffsetsTimeoutMs = 5000;
// The longest time that one Fetch request waits for records on another broker. The time is short, because a broker
// limits how many fetches may wait at the same time.
constexpr absl::Duration kRemoteWaitMax = absl::Seconds(1);

int64_t TimestampOf(const ReadFrom& from) {
  switch (from.kind()) {
    case ReadFrom::Kind::kBeginning:
      return wire::kEarliestTimestamp;
    case ReadFrom::Kind::kTime:
      return std::max<int64_t>(absl::ToUnixMillis(from.time()), 0);
    default:
      return wire::kLatestTimestamp;
  }
}

class PartitionFetch : public std::enable_shared_from_this<PartitionFetch> {
 public:
  PartitionFetch(std::shared_ptr<LocalNode> node, std::shared_ptr<ReadEpochs> epochs, FetchParams params,
                 LocalNode::Done<RawRecords> done)
      : node_(std::move(node)),
        epochs_(std::move(epochs)),
        params_(std::move(params)),
        done_(std::move(done)),
        epoch_(params_.from.leader_epoch()),
        topic_(params_.topic) {
    if (params_.from.kind() == ReadFrom::Kind::kOffset) offset_ = params_.from.offset();
  }

  // With `at_leader`, fetches from the leader even if this node has a replica.
  void Attempt(bool at_leader = false);

 private:
  void RetryLater(absl::Status cause);
  void ListOffset(int64_t timestamp, std::function<void(Offset, Epoch)> then);
  void Fetch(Instant now);
  void OnFetched(wire::FetchResponse response);
  void OnDiverged(wire::FetchResponse::PartitionData data);
  void OnUnreachable(const absl::Status& cause);
  void Fail(wire::ErrorCode error, absl::string_view text);

  const std::shared_ptr<LocalNode> node_;
  const std::shared_ptr<ReadEpochs> epochs_;
  const FetchParams params_;
  LocalNode::Done<RawRecords> done_;
  Instant deadline_ = Instant::Infinite();       // set by the first attempt
  Instant missing_until_ = Instant::Infinite();  // when to stop waiting for a partition that doesn't exist
  Offset offset_ = kNoOffset;                    // the first offset to fetch; kNoOffset until ListOffsets returns it
  Epoch epoch_;                                  // the leader epoch of `offset_`
  TopicId topic_;
  NodeId leader_ = kNoNode;
  int32_t leader_epoch_ = -1;
  bool is_local_ = false;  // the fetch goes to this node's replica
};

void PartitionFetch::Attempt(bool at_leader) {
  const std::optional<NodeView> view = node_->View();
  if (!view.has_value()) return std::move(done_)(NodeStopped());
  if (deadline_.is_infinite()) {
    deadline_ = view->now + std::clamp(params_.wait_max, absl::ZeroDuration(), kFetchWaitMax);
  }
  if (params_.from.kind() == ReadFrom::Kind::kOffset && params_.from.offset() < Offset(0)) {
    return Fail(wire::kOffsetOutOfRange, absl::StrCat("there is no offset ", params_.from.offset().value()));
  }
  const TopicPartition& wanted = params_.partition;
  const std::optional<TopicInfo> topic = view->image->FindTopic(wanted.topic);
  const std::optional<PartitionInfo> info =
      topic.has_value() ? view->image->FindPartition(topic->id, wanted.partition) : std::nullopt;
  if (!info.has_value() || !view->serves_records) {
    absl::Status missing = RecordError(wire::kUnknownTopicOrPartition, Outcome::kNotApplied,
                                       absl::StrCat("there is no partition ", wanted.topic, "-", wanted.partition));
    if (params_.missing_wait < kFetchWaitMax && IsMissing(*view, node_->id(), wanted)) {
      missing_until_ = std::min(missing_until_, view->now + params_.missing_wait);
      if (view->now >= missing_until_) return std::move(done_)(std::move(missing));
    }
    return RetryLater(std::move(missing));
  }
  if (view->image->KindOf(topic->id) != TopicKind::kRecords) return std::move(done_)(NoRecordsIn(wanted.topic));
  if (topic_ != TopicId() && topic_ != topic->id && offset_ != kNoOffset) {
    if (!params_.follows_new_topic) return Fail(wire::kOffsetOutOfRange, "the topic was deleted and created again");
    offset_ = Offset(0);
    epoch_ = kNoLeaderEpoch;
  }
  topic_ = topic->id;
  leader_ = info->leader;
  leader_epoch_ = info->leader_epoch;
  is_local_ = at_leader ? leader_ == node_->id() : info->HasReplica(node_->id());
  if (offset_ != kNoOffset && params_.offset_only) return std::move(done_)(RawRecords{offset_, {}, topic_, epoch_});
  if (offset_ != kNoOffset) return Fetch(view->now);
  const auto start_at = [self = shared_from_this()](Offset offset, Epoch epoch) {
    self->offset_ = offset;
    self->epoch_ = epoch;
    self->Attempt();
  };
  ListOffset(TimestampOf(params_.from), [self = shared_from_this(), start_at](Offset found, Epoch epoch) {
    if (found != kNoOffset) return start_at(found, epoch);
    // If no record has that timestamp or a later one, start at the log end.
    self->ListOffset(wire::kLatestTimestamp, [self, start_at](Offset end, Epoch end_epoch) {
      // A matching record may have arrived between the two requests. It lies below `end`, so search once more.
      self->ListOffset(TimestampOf(self->params_.from),
                       [start_at, end, end_epoch](Offset arrived, Epoch arrived_epoch) {
                         arrived != kNoOffset ? start_at(arrived, arrived_epoch) : start_at(end, end_epoch);
                       });
    });
  });
}

void PartitionFetch::RetryLater(absl::Status cause) {
  const std::optional<Instant> now = node_->Now();
  if (!now.has_value()) return;
  if (*now >= deadline_) return std::move(done_)(std::move(cause));
  node_->PostAt(std::min(*now + kFetchRetryInterval, deadline_), [self = shared_from_this()] { self->Attempt(); });
}

// Treats an unreachable leader as a retriable error, because a new leader may be elected soon.
void PartitionFetch::OnUnreachable(const absl::Status& cause) {
  Fail(wire::kNetworkException,
       absl::StrCat("its leader, broker ", leader_.value(), ", can't be reached: ", cause.message()));
}

void PartitionFetch::Fail(wire::ErrorCode error, absl::string_view text) {
  absl::Status status = RecordError(
      error, Outcome::kNotApplied, absl::StrCat(params_.partition.topic, "-", params_.partition.partition, ": ", text));
  if (RetryConditionOfKafkaError(error) != RetryCondition::kNone) return RetryLater(std::move(status));
  std::move(done_)(std::move(status));
}

void PartitionFetch::ListOffset(int64_t timestamp, std::function<void(Offset, Epoch)> then) {
  if (leader_ == kNoNode) return Fail(wire::kLeaderNotAvailable, "it has no leader at the moment");
  wire::ListOffsetsRequest request;
  request.replica_id = -1;
  request.isolation_level = params_.read_committed ? 1 : 0;
  request.timeout_ms = kListOffsetsTimeoutMs;
  request.topics.push_back({params_.partition.topic, {{params_.partition.partition, -1, timestamp}}});
  node_->ListOffsets(
      leader_, std::move(request),
      [self = shared_from_this(), then = std::move(then)](const absl::StatusOr<wire::ListOffsetsResponse>& response) {
        if (!response.ok()) return self->OnUnreachable(response.status());
        if (response->topics.size() != 1 || response->topics[0].partitions.size() != 1) {
          return self->Fail(wire::kUnknownServerError, "its leader's response can't be read");
        }
        const wire::ListOffsetsResponse::ListOffsetsPartitionResponse& found = response->topics[0].partitions[0];
        if (found.error_code != wire::kNone) return self->Fail(found.error_code, "ListOffsets failed at its leader");
        then(Offset(found.offset), Epoch(found.leader_epoch));
      });
}

void PartitionFetch::Fetch(Instant now) {
  if (!is_local_ && leader_ == kNoNode) return Fail(wire::kLeaderNotAvailable, "it has no leader at the moment");
  const absl::Duration wait = is_local_ ? deadline_ - now : std::min(deadline_ - now, kRemoteWaitMax);
  wire::FetchRequest request;
  request.max_wait_ms = static_cast<int32_t>(std::max<int64_t>(absl::ToInt64Milliseconds(wait), 0));
  request.min_bytes = 1;
  request.max_bytes = params_.bytes_max;
  request.isolation_level = params_.read_committed ? 1 : 0;
  wire::FetchRequest::FetchTopic& topic = request.topics.emplace_back();
  topic.topic = params_.partition.topic;
  topic.topic_id = topic_.value();
  wire::FetchRequest::FetchPartition& partition = topic.partitions.emplace_back();
  partition.partition = params_.partition.partition;
  partition.fetch_offset = offset_.value();
  // A replica that lacks the position's epoch would call the offset out of range. So name an epoch only once this
  // node's metadata has reached it, and let a replica refuse whose metadata is older.
  if (epoch_ >= Epoch(0) && epoch_.value() <= leader_epoch_) {
    partition.last_fetched_epoch = epoch_.value();
    partition.current_leader_epoch = leader_epoch_;
  }
  partition.partition_max_bytes = params_.bytes_max;
  node_->Fetch(is_local_ ? node_->id() : leader_, std::move(request),
               [self = shared_from_this()](absl::StatusOr<wire::FetchResponse> response) {
                 response.ok() ? self->OnFetched(*std::move(response)) : self->OnUnreachable(response.status());
               });
}

void PartitionFetch::OnFetched(wire::FetchResponse response) {
  if (response.responses.size() != 1 || response.responses[0].partitions.size() != 1) {
    return Fail(wire::kNotLeaderOrFollower, "the partition is being closed");
  }
  wire::FetchResponse::PartitionData& data = response.responses[0].partitions[0];
  // If this node's replica is a follower, it may be lagging, damaged or offline. Fetch from the leader before reporting
  // an error, or before going back.
  const bool diverges = data.diverging_epoch.end_offset >= 0;
  if ((data.error_code != wire::kNone || diverges) && is_local_ && leader_ != node_->id()) return Attempt(true);
  if (data.error_code == wire::kUnknownTopicId || data.error_code == wire::kInconsistentTopicId) {
    return Fail(wire::kUnknownTopicOrPartition, "its topic is being created or deleted");
  }
  if (data.error_code != wire::kNone) {
    return Fail(data.error_code, absl::StrCat("the fetch failed at offset ", offset_.value()));
  }
  if (diverges) return OnDiverged(std::move(data));
  // A fetch from another broker waits for at most kRemoteWaitMax, which may be less than the caller wants to wait. So
  // after an empty response, fetch again until the caller's deadline.
  if (!is_local_ && data.records.empty() && node_->Now().value_or(deadline_) < deadline_) {
    return node_->Post([self = shared_from_this()] { self->Attempt(); });
  }
  std::move(done_)(RawRecords{offset_, std::move(data), topic_, epoch_});
}

void PartitionFetch::OnDiverged(wire::FetchResponse::PartitionData data) {
  const Epoch common(data.diverging_epoch.epoch);
  const Offset replaced =
      std::min(Offset(data.diverging_epoch.end_offset), epochs_->FirstLost(params_.partition, common, epoch_));
  if (replaced >= offset_) {  // the position's epoch has ended without a record below the position
    epoch_ = common < epoch_ ? common : kNoLeaderEpoch;
    return node_->Post([self = shared_from_this()] { self->Attempt(); });
  }
  if (!params_.rewinds) {
    return Fail(wire::kOffsetOutOfRange, absl::StrCat("the records from offset ", replaced.value(),
                                                      " on were replaced, and the position is ", offset_.value()));
  }
  epochs_->OnRewound(params_.partition, epoch_);
  std::move(done_)(RawRecords{replaced, std::move(data), topic_, common});
}

// ---- Decoding ------------------------------------------------------------------------------------------

// Determines for each batch whether its transaction was aborted. The fetch response lists the first offset of each
// aborted transaction. Each of those transactions extends to the next transaction marker from the same producer.
class AbortedTransactions {
 public:
  explicit AbortedTransactions(const wire::FetchResponse::PartitionData& data) {
    if (!data.aborted_transactions.has_value()) return;
    coming_.assign(data.aborted_transactions->begin(), data.aborted_transactions->end());
    std::sort(coming_.begin(), coming_.end(),
              [](const auto& a, const auto& b) { return a.first_offset < b.first_offset; });
  }

  bool Contains(const wire::BatchHeader& batch) {
    AdvanceTo(batch);
    return batch.is_transactional() && producers_.contains(batch.producer_id);
  }
  void OnMarker(const wire::BatchHeader& marker) {
    // The response may contain the marker but none of the transaction's records, so the transaction may still be in
    // `coming_`. AdvanceTo removes it from there. Without this call, the next batch would add the producer to
    // `producers_` after the erase below, and the producer's next transaction would count as aborted.
    AdvanceTo(marker);
    producers_.erase(marker.producer_id);
  }

 private:
  void AdvanceTo(const wire::BatchHeader& batch) {
    for (; !coming_.empty() && coming_.front().first_offset <= batch.last_offset(); coming_.pop_front()) {
      producers_.insert(coming_.front().producer_id);
    }
  }

  // The aborted transactions that start after the current batch.
  std::deque<wire::FetchResponse::AbortedTransaction> coming_;
  std::set<int64_t> producers_;  // producers whose current transaction is aborted
};

absl::Time TimeOf(const wire::BatchHeader& header, const wire::RecordView& record) {
  if (header.is_log_append_time()) return absl::FromUnixMillis(header.max_timestamp);
  const int64_t time = wire::CreateTimeOf(header, record);
  return time < 0 ? absl::InfinitePast() : absl::FromUnixMillis(time);
}

absl::Status CorruptBatchError(const wire::Batch& batch) {
  return RecordError(wire::kCorruptMessage, Outcome::kNotApplied,
                     absl::StrCat("the batch at offset ", batch.header.base_offset, " can't be read"));
}

absl::Status DecodeBatch(const wire::Batch& batch, Offset from, FetchedRecords* out) {
  if (!wire::HasRightCrc(batch.bytes)) return CorruptBatchError(batch);
  const auto memory = std::make_shared<std::string>();
  const absl::StatusOr<absl::string_view> records = wire::DecompressRecords(batch, memory.get());
  if (absl::IsUnavailable(records.status())) {
    return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                     absl::StrCat("there is no memory to decompress the batch at offset ", batch.header.base_offset));
  }
  if (!records.ok()) return CorruptBatchError(batch);
  if (!memory->empty()) out->memory.push_back(memory);
  const size_t before = out->records.size();
  wire::RecordReader reader(*records);
  while (const std::optional<wire::RecordView> view = reader.Next()) {
    const Offset offset(batch.header.base_offset + view->offset_delta);
    if (offset < from) continue;
    ConsumerRecord& record = out->records.emplace_back();
    record.offset = offset;
    record.timestamp = TimeOf(batch.header, *view);
    record.key = view->key;
    record.value = view->value;
    wire::HeaderReader headers(*view);
    while (const std::optional<wire::HeaderView> header = headers.Next()) {
      record.headers.push_back({header->key, header->value});
    }
  }
  if (reader.ok()) return absl::OkStatus();
  out->records.resize(before);
  return CorruptBatchError(batch);
}

void AdvanceBehind(const wire::BatchHeader& batch, FetchedRecords* out, std::vector<EpochSpan>* spans) {
  const Offset next(batch.next_offset());
  if (next <= out->next) return;
  out->leader_epoch = Epoch(batch.partition_leader_epoch);
  const Offset begin = std::exchange(out->next, next);
  if (spans == nullptr) return;
  if (spans->size() == 1 || spans->back().epoch != out->leader_epoch)
    spans->push_back({begin, next, out->leader_epoch});
  spans->back().end = next;
}

}  // namespace

bool IsMissing(const NodeView& view, NodeId self, const TopicPartition& partition) {
  const BrokerInfo* const broker = view.image->FindBroker(self);
  if (!view.serves_records || broker == nullptr || broker->fenced) return false;
  const std::optional<TopicInfo> topic = view.image->FindTopic(partition.topic);
  return !topic.has_value() || partition.partition >= topic->partition_count;
}

void FetchPartition(std::shared_ptr<LocalNode> node, std::shared_ptr<ReadEpochs> epochs, FetchParams params,
                    LocalNode::Done<RawRecords> done) {
  std::make_shared<PartitionFetch>(std::move(node), std::move(epochs), std::move(params), std::move(done))->Attempt();
}

absl::StatusOr<FetchedRecords> DecodeRecords(const RawRecords& raw, std::vector<EpochSpan>* spans) {
  FetchedRecords out;
  out.next = raw.from;
  out.leader_epoch = raw.from_epoch;
  if (spans != nullptr) *spans = {{raw.from, raw.from, raw.from_epoch}};
  out.high_watermark = Offset(raw.data.high_watermark);
  AbortedTransactions aborted(raw.data);
  for (const BufferSlice& slice : raw.data.records) {
    absl::string_view bytes = slice.memory;
    if (slice.file == nullptr) {
      out.memory.push_back(slice.owner);
    } else {
      auto read = std::make_shared<std::string>();
      if (absl::Status status = slice.file->ReadAt(slice.position, slice.length, read.get()); !status.ok()) {
        if (out.next > raw.from) return out;
        return status;
      }
      bytes = *read;
      out.memory.push_back(std::move(read));
    }
    while (const std::optional<wire::Batch> batch = wire::TakeBatch(&bytes)) {
      if (batch->header.is_control()) {
        aborted.OnMarker(batch->header);
      } else if (!aborted.Contains(batch->header)) {
        if (absl::Status status = DecodeBatch(*batch, raw.from, &out); !status.ok()) {
          if (out.next > raw.from) return out;
          return status;
        }
      }
      AdvanceBehind(batch->header, &out, spans);
    }
  }
  return out;
}

}  // namespace quorate::client
