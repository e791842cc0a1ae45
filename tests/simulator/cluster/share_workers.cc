#include "simulator/cluster/share_workers.h"

#include <algorithm>
#include <map>
#include <optional>

#include "absl/strings/str_cat.h"
#include "broker/batches/records.h"
#include "simulator/cluster/admin.h"
#include "simulator/cluster/group_member.h"
#include "wire/errors.h"
#include "wire/messages/share_groups.h"

namespace quorate::cluster_simulator {

namespace {

using shares::Acknowledgement;

constexpr char kShareGroup[] = "queue";
constexpr absl::Duration kShareTimeout = absl::Seconds(2);

wire::SharedPartition& EntryFor(const PartitionId& id, std::vector<wire::SharedTopic>* topics) {
  auto topic = std::ranges::find(*topics, id.topic.value(), &wire::SharedTopic::topic_id);
  if (topic == topics->end()) topic = topics->insert(topics->end(), {id.topic.value(), {}});
  const auto found = std::ranges::find(topic->partitions, id.partition, &wire::SharedPartition::partition_index);
  if (found != topic->partitions.end()) return *found;
  topic->partitions.push_back({id.partition, {}});
  return topic->partitions.back();
}

template <typename Verdicts>
std::vector<wire::SharedTopic> TopicsOf(const Verdicts& verdicts) {
  std::vector<wire::SharedTopic> topics;
  for (const auto& [delivery, type] : verdicts) {
    std::vector<wire::AcknowledgementBatch>& batches =
        EntryFor(delivery.partition->id, &topics).acknowledgement_batches;
    if (batches.empty() || batches.back().last_offset + 1 != delivery.offset)
      batches.push_back({delivery.offset, 0, {}});
    batches.back().last_offset = delivery.offset;
    batches.back().acknowledge_types.push_back(static_cast<int8_t>(type));
  }
  return topics;
}

// An offset without a record has no entry.
std::map<int64_t, RecordId> RecordsIn(const std::vector<BufferSlice>& slices) {
  std::map<int64_t, RecordId> records;
  const std::string bytes = wire::Join(slices);
  for (absl::string_view rest = bytes; const std::optional<wire::Batch> batch = wire::TakeBatch(&rest);) {
    wire::RecordReader reader(batch->records());
    while (const std::optional<wire::RecordView> record = reader.Next()) {
      for (const RecordId id : MarkersIn(record->value.value_or("")))
        records[batch->header.base_offset + record->offset_delta] = id;
    }
  }
  return records;
}

}  // namespace

void ShareWorkers::Start() {
  Admin(cluster_, ledger_).ConfigureGroup(kShareGroup, "share.auto.offset.reset", "earliest");
  is_started_ = true;
}

void ShareWorkers::Tick(bool has_traffic) {
  if (!is_started_) return;
  checker_.Now();
  if (!has_traffic) return;
  Random& random = cluster_->scheduler().random();
  if (!is_assigned_ || random.Below(20) == 0) Heartbeat();
  for (Worker& worker : workers_) {
    if (random.Below(4) == 0) Work(&worker);
  }
}

std::string ShareWorkers::Finish(const std::vector<PartitionHistory*>& readable) {
  if (!std::exchange(is_finishing_, true)) {
    member_epoch_ = 0;
    is_assigned_ = false;
  }
  if (!is_assigned_) Heartbeat();
  for (Worker& worker : workers_) Work(&worker);
  for (const PartitionHistory* partition : readable) {
    if (std::string missing = checker_.Undelivered(*partition); !missing.empty()) return missing;
  }
  return is_assigned_ ? "" : "a new member gets no partitions";
}

void ShareWorkers::Heartbeat() {
  if (is_beating_) return;
  for (const PartitionHistory* log : ledger_->LivePartitions()) {
    const std::optional<PartitionInfo> info = log->topic == kOffsetsTopic ? cluster_->Find(log->id) : std::nullopt;
    if (!info.has_value() || info->leader == kNoNode) continue;
    const wire::ShareGroupHeartbeatRequest request{kShareGroup, "member", member_epoch_, std::nullopt,
                                                   std::vector<std::string>{kPermanentTopic}};
    is_beating_ = true;
    return cluster_->Send<wire::ShareGroupHeartbeatResponse>(
        info->leader.value(), request, 1, kShareTimeout, [this](const wire::ShareGroupHeartbeatResponse* response) {
          is_beating_ = false;
          if (response == nullptr) return;
          member_epoch_ = response->error_code == wire::kNone ? response->member_epoch : 0;
          if (response->assignment.has_value()) is_assigned_ = !response->assignment->topic_partitions.empty();
        });
  }
}

void ShareWorkers::Work(Worker* worker) {
  if (worker->in_flight) return;
  Random& random = cluster_->scheduler().random();
  if (worker->member.empty() || (!is_finishing_ && random.Below(60) == 0)) {
    *worker = {absl::StrCat("worker-", ++members_), 0, 0, false, {}};  // the former one has died
  }
  if (worker->epoch == 0) worker->broker = cluster_->AnyBroker();
  if (cluster_->At(worker->broker).node() == nullptr)
    return static_cast<void>(OnResponse(worker, wire::kNetworkException));
  Verdicts verdicts = Judge(worker);
  const bool closes =
      worker->epoch > 0 && (is_finishing_ ? verdicts.empty() && random.Below(3) == 0 : random.Below(15) == 0);
  const bool stands_alone = !verdicts.empty() && (!worker->held.empty() || random.Below(3) == 0);
  closes || stands_alone ? Acknowledge(worker, std::move(verdicts), closes) : Fetch(worker, std::move(verdicts));
}

// Leaves the renewed records in `held`.
ShareWorkers::Verdicts ShareWorkers::Judge(Worker* worker) {
  using enum Acknowledgement;
  Random& random = cluster_->scheduler().random();
  Verdicts verdicts;
  for (const Delivery& delivery : std::exchange(worker->held, {})) {
    const bool is_poison = !is_finishing_ && delivery.id % 23 == 0;
    const bool is_hard = !is_finishing_ && random.Below(4) == 0;
    // kGap stands for a record that the worker sits on.
    const Acknowledgement type = is_poison ? kRelease
                                 : is_hard ? Pick(random, {kRelease, kReject, kRenew, kGap})
                                           : kAccept;
    if (type == kGap) continue;
    if (type == kRenew) worker->held.push_back(delivery);
    checker_.OnAcknowledging(delivery, type);
    verdicts.emplace_back(delivery, type);
  }
  return verdicts;
}

bool ShareWorkers::OnResponse(Worker* worker, int16_t error) {
  worker->in_flight = false;
  if (error == wire::kNone) return true;
  worker->epoch = 0;
  worker->held.clear();
  return false;
}

void ShareWorkers::Confirm(const Verdicts& verdicts, const PartitionId& id, uint64_t requested_at) {
  for (const auto& [delivery, type] : verdicts) {
    if (delivery.partition->id == id) checker_.OnConfirmed(delivery, type, requested_at);
  }
}

void ShareWorkers::Acknowledge(Worker* worker, Verdicts verdicts, bool closes) {
  const wire::ShareAcknowledgeRequest request{kShareGroup, worker->member, closes ? -1 : worker->epoch++,
                                              !worker->held.empty(), TopicsOf(verdicts)};
  worker->in_flight = true;
  cluster_->report().Trace(absl::StrCat("to broker ", worker->broker, " ", wire::ToText(request, 2)));
  cluster_->Send<wire::ShareAcknowledgeResponse>(
      worker->broker, request, 2, kShareTimeout,
      [this, worker, closes, verdicts = std::move(verdicts),
       at = checker_.Now()](const wire::ShareAcknowledgeResponse* response) {
        if (!OnResponse(worker, response == nullptr ? wire::kNetworkException : response->error_code)) return;
        for (const auto& topic : response->responses) {
          for (const auto& data : topic.partitions) {
            if (data.error_code == wire::kNone) Confirm(verdicts, {TopicId(topic.topic_id), data.partition_index}, at);
          }
        }
        if (closes) OnResponse(worker, wire::kShareSessionNotFound);
      });
}

void ShareWorkers::Fetch(Worker* worker, Verdicts verdicts) {
  Random& random = cluster_->scheduler().random();
  wire::ShareFetchRequest request;
  request.group_id = kShareGroup;
  request.member_id = worker->member;
  request.share_session_epoch = worker->epoch++;
  request.max_wait_ms = is_finishing_ ? 200 : Pick(random, {0, 20, 200});
  request.max_bytes = Pick(random, {1, 2000, 1 << 20});
  request.max_records = request.batch_size = Pick(random, {1, 5, 500, 500});
  request.share_acquire_mode = static_cast<int8_t>(random.Below(2));
  request.topics = TopicsOf(verdicts);
  // The broker's own metadata may be outdated. A session keeps the partitions that it has once had.
  const MetadataImagePtr image = cluster_->At(worker->broker).node()->image();
  std::map<PartitionId, PartitionHistory*> partitions;
  std::vector<const PartitionHistory*> led;
  for (PartitionHistory* partition : ledger_->LivePartitions()) {
    if (!IsOrdinaryTopic(partition->topic)) continue;
    partitions[partition->id] = partition;
    EntryFor(partition->id, &request.topics);
    const std::optional<PartitionInfo> info = image->FindPartition(partition->id.topic, partition->id.partition);
    if (info.has_value() && info->leader.value() == worker->broker) led.push_back(partition);
  }
  worker->in_flight = true;
  if (!verdicts.empty())
    cluster_->report().Trace(absl::StrCat("to broker ", worker->broker, " ", wire::ToText(request, 2)));
  cluster_->Send<wire::ShareFetchResponse>(
      worker->broker, request, 2, kShareTimeout,
      [this, worker, partitions = std::move(partitions), led = std::move(led), verdicts = std::move(verdicts),
       at = checker_.Now()](const wire::ShareFetchResponse* response) {
        if (response == nullptr) {
          for (const PartitionHistory* partition : led) checker_.OnBlindFetch(*partition);
        }
        if (!OnResponse(worker, response == nullptr ? wire::kNetworkException : response->error_code)) return;
        for (const auto& topic : response->responses) {
          for (const auto& data : topic.partitions) {
            const PartitionId id{TopicId(topic.topic_id), data.partition_index};
            if (data.acknowledge_error_code == wire::kNone) Confirm(verdicts, id, at);
            if (partitions.contains(id)) Take(worker, partitions.at(id), data, at);
          }
        }
      });
}

void ShareWorkers::Take(Worker* worker, PartitionHistory* partition,
                        const wire::ShareFetchResponse::PartitionData& data, uint64_t requested_at) {
  const std::map<int64_t, RecordId> records = RecordsIn(data.records);
  for (const wire::AcquiredRecords& range : data.acquired_records) {
    cluster_->report().Trace(absl::StrCat(worker->member, " gets ", partition->name, " ", range.first_offset, "..",
                                          range.last_offset, " count=", range.delivery_count));
    for (auto at = records.lower_bound(range.first_offset); at != records.upper_bound(range.last_offset); ++at) {
      ledger_->OnCommitted(partition, at->second, at->first);
      worker->held.push_back({partition, at->first, at->second, range.delivery_count});
      checker_.OnDelivered(worker->held.back(), requested_at);
    }
    cluster_->scheduler().OnUsefulRequest();
  }
}

}  // namespace quorate::cluster_simulator
