#include "simulator/cluster/consumer.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/batches/records.h"
#include "wire/errors.h"
#include "wire/messages/log_offsets.h"

namespace quorate::cluster_simulator {

namespace {
constexpr absl::Duration kFetchTimeout = absl::Seconds(1);
}  // namespace

void ConsumerClient::Rewind() {
  ++generation_;
  position_ = -1;
  records_.clear();
  in_flight_ = at_end_ = false;
}

void ConsumerClient::Poll() {
  if (in_flight_) return;
  const std::optional<PartitionInfo> info = cluster_->Find(partition_->id);
  if (!info.has_value() || info->leader == kNoNode) {
    last_error_ = wire::kLeaderNotAvailable;
    return;
  }
  in_flight_ = true;
  if (position_ < 0) return FindLogStart(*info);
  Fetch(*info);
}

void ConsumerClient::FindLogStart(const PartitionInfo& info) {
  wire::ListOffsetsRequest request;
  request.replica_id = -1;
  request.topics = {{partition_->topic, {{partition_->id.partition, info.leader_epoch, wire::kEarliestTimestamp}}}};
  cluster_->Send<wire::ListOffsetsResponse>(
      info.leader.value(), request, 6, kFetchTimeout,
      [this, generation = generation_](const wire::ListOffsetsResponse* response) {
        if (generation != generation_) return;
        in_flight_ = false;
        last_error_ =
            response == nullptr ? wire::kNetworkException : response->topics.at(0).partitions.at(0).error_code;
        if (last_error_ != wire::kNone) return;
        // Don't report this offset to the safety checker (Ledger). ListOffsets identifies the topic by name, so the
        // response may describe a deleted topic of the same name. Fetch identifies the topic by id, so the checker gets
        // the log start offset from Fetch responses.
        position_ = response->topics.at(0).partitions.at(0).offset;
        Poll();
      });
}

void ConsumerClient::Fetch(const PartitionInfo& info) {
  wire::FetchRequest::FetchPartition wanted;
  wanted.partition = partition_->id.partition;
  wanted.current_leader_epoch = info.leader_epoch;
  wanted.fetch_offset = position_;
  wanted.partition_max_bytes = Pick(cluster_->scheduler().random(), {2000, 1 << 20});
  wire::FetchRequest request;
  request.topics = {{"", partition_->id.topic.value(), {wanted}}};
  const int broker = replica_.value_or(info.leader.value());
  const bool from_follower = broker != info.leader.value();
  // A follower's log start binds no leader, so it gets no leader epoch.
  const int32_t leader_epoch = from_follower ? -1 : info.leader_epoch;
  cluster_->Send<wire::FetchResponse>(
      broker, request, 13, kFetchTimeout,
      [this, generation = generation_, broker, from_follower, leader_epoch, losses = ledger_->data_losses(),
       committed_log_start = partition_->committed_log_start](const wire::FetchResponse* response) {
        if (generation != generation_) return;
        in_flight_ = false;
        last_error_ = wire::kNetworkException;
        if (response == nullptr || response->responses.empty()) return;
        // Find refreshes the metadata, so that the ledger knows the leader's cleanup policy.
        const std::optional<PartitionInfo> now = cluster_->Find(partition_->id);
        const wire::FetchResponse::PartitionData& data = response->responses.at(0).partitions.at(0);
        if (data.error_code == wire::kNone) {
          ledger_->OnLogStart(partition_, leader_epoch, committed_log_start, data.log_start_offset);
        }
        if (from_follower && data.error_code == wire::kOffsetOutOfRange) return SkipDeletedOffset();
        const int64_t from = position_;
        OnFetched(data);
        if (!now.has_value() || now->leader_epoch != leader_epoch || ledger_->data_losses() != losses) return;
        for (auto at = records_.lower_bound(from); at != records_.end(); ++at) {
          ledger_->OnServed(at->second, cluster_->At(broker));
        }
      });
}

// A follower's log may start above its leader's, as in Kafka: the follower may have led during a DeleteRecords that
// timed out, or have the newer backup. No request returns a follower's log start, so the consumer searches for it.
void ConsumerClient::SkipDeletedOffset() {
  last_error_ = wire::kOffsetOutOfRange;
  ledger_->OnAbsent(*partition_, position_, position_ + 1);
  ++position_;
  Poll();
}

void ConsumerClient::OnFetched(const wire::FetchResponse::PartitionData& data) {
  last_error_ = data.error_code;
  if (last_error_ == wire::kOffsetOutOfRange) return Rewind();
  if (last_error_ != wire::kNone) return;
  const int64_t before = position_;
  const std::string bytes = wire::Join(data.records);
  for (absl::string_view rest = bytes; const std::optional<wire::Batch> batch = wire::TakeBatch(&rest);) {
    OnBatch(*batch);
  }
  if (position_ > before && position_ > data.high_watermark) {
    cluster_->report().Violate("well-formed",
                               absl::StrCat(partition_->name, " serves offset ", position_ - 1,
                                            ", although its high watermark is only ", data.high_watermark));
  }
  if (position_ > before) cluster_->scheduler().OnUsefulRequest();
  at_end_ = position_ >= data.high_watermark;
  if (!at_end_ && position_ > before) Poll();
}

void ConsumerClient::OnBatch(const wire::Batch& batch) {
  Report& report = cluster_->report();
  const std::string where = absl::StrCat(partition_->name, " at offset ", batch.header.base_offset);
  if (!wire::HasRightCrc(batch.bytes)) return report.Violate("well-formed", "a corrupt batch is served from " + where);
  wire::RecordReader reader(batch.records());
  while (const std::optional<wire::RecordView> record = reader.Next()) {
    const int64_t offset = batch.header.base_offset + record->offset_delta;
    const std::vector<RecordId> ids = MarkersIn(record->value.value_or(""));
    if (ids.size() != 1 || record->value != Ledger::ValueOf(ids[0]) || record->key != Ledger::KeyOf(ids[0])) {
      return report.Violate("well-formed", "a record that was never sent is served from " + where);
    }
    if (offset < position_) continue;
    ledger_->OnAbsent(*partition_, position_, offset);
    ledger_->OnCommitted(partition_, ids[0], offset);
    records_[offset] = ids[0];
    position_ = offset + 1;
  }
  // Compaction may remove a batch's last records without changing the batch's last offset. Report the offsets after the
  // last remaining record as absent.
  ledger_->OnAbsent(*partition_, position_, batch.header.next_offset());
  position_ = std::max(position_, batch.header.next_offset());
}

}  // namespace quorate::cluster_simulator
