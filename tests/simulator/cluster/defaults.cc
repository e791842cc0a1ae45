#include "simulator/cluster/defaults.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/xoshiro.h"
#include "broker/batches/batch_builder.h"
#include "broker/batches/records.h"
#include "metadata/placement_section.h"
#include "wire/errors.h"
#include "wire/messages/fetch.h"
#include "wire/messages/produce.h"

namespace quorate::cluster_simulator {

namespace {

constexpr absl::Duration kLeaderAckTimeout = absl::Seconds(5);
constexpr absl::Duration kHandOverLimit = absl::Seconds(75);

// What one consumer has read of a partition.
struct HandOverLog {
  std::map<int64_t, std::string> values;
  int64_t position = 0;
  bool in_flight = false;
};

void ReadOn(Cluster& cluster, const PartitionId& id, const std::shared_ptr<HandOverLog>& log) {
  const std::optional<PartitionInfo> info = cluster.Find(id);
  if (!info.has_value() || info->leader == kNoNode || std::exchange(log->in_flight, true)) return;
  wire::FetchRequest::FetchPartition wanted;
  wanted.partition = id.partition;
  wanted.current_leader_epoch = info->leader_epoch;
  wanted.fetch_offset = log->position;
  wanted.partition_max_bytes = 1 << 20;
  wire::FetchRequest request;
  request.topics = {{"", id.topic.value(), {wanted}}};
  cluster.Send<wire::FetchResponse>(
      info->leader.value(), request, 13, kLeaderAckTimeout, [&cluster, log](const wire::FetchResponse* response) {
        const int64_t before = log->position;
        const bool has_data = response != nullptr && !response->responses.empty();
        const std::string bytes = has_data ? wire::Join(response->responses.at(0).partitions.at(0).records) : "";
        for (absl::string_view rest = bytes; const std::optional<wire::Batch> batch = wire::TakeBatch(&rest);) {
          wire::RecordReader reader(batch->records());
          while (const std::optional<wire::RecordView> record = reader.Next())
            log->values[batch->header.base_offset + record->offset_delta] = std::string(record->value.value_or(""));
          log->position = std::max(log->position, batch->header.next_offset());
        }
        const absl::Duration pause = absl::Milliseconds(log->position > before ? 0 : 100);
        cluster.scheduler().After(pause, [log] { log->in_flight = false; });
      });
}

}  // namespace

void LeaderAckProducer::Start(const PartitionId& id) {
  id_ = id;
  runs_ = true;
  if (!std::exchange(is_busy_, true)) Send();
}

void LeaderAckProducer::Stop() {
  runs_ = false;
  cluster_->Await([this] { return !is_busy_; }, 2 * kLeaderAckTimeout);
}

void LeaderAckProducer::SendAfter(absl::Duration pause) {
  cluster_->scheduler().After(pause, [this] { Send(); });
}

void LeaderAckProducer::Send() {
  is_busy_ = runs_;
  if (!runs_) return;
  if (leader_ == kNoNode) leader_ = cluster_->Find(id_).value_or(PartitionInfo()).leader;
  if (leader_ == kNoNode) return SendAfter(absl::Milliseconds(20));
  const std::string value = absl::StrCat("write ", sent_++);
  wire::BatchBuilder builder({});
  builder.Add({.timestamp = absl::ToUnixMillis(cluster_->scheduler().WallNow()), .key = "key", .value = value});
  const std::string batch = builder.Build();
  wire::ProduceRequest request;
  request.acks = 1;
  request.timeout_ms = static_cast<int32_t>(absl::ToInt64Milliseconds(kLeaderAckTimeout));
  request.topic_data = {{"", id_.topic.value(), {{id_.partition, batch}}}};
  cluster_->Send<wire::ProduceResponse>(
      leader_.value(), request, 13, kLeaderAckTimeout, [this, value](const wire::ProduceResponse* response) {
        const auto* result = response == nullptr ? nullptr : &response->responses.at(0).partition_responses.at(0);
        if (result == nullptr || result->error_code != wire::kNone) {
          leader_ = kNoNode;
          return SendAfter(absl::Milliseconds(20));
        }
        cluster_->report().Count("records acknowledged by the leader");
        if (const auto [first, is_new] = acknowledged_.emplace(result->base_offset, value); !is_new) {
          cluster_->report().Violate("hand-over-keeps", absl::StrCat("'", first->second, "' and '", value,
                                                                     "' were acknowledged at offset ", first->first));
        }
        SendAfter(absl::Microseconds(200));
      });
}

PartitionHistory* Defaults::Create(const std::string& topic, int32_t partitions) {
  admin_.CreateTopicWith(topic, partitions, kUnnamedFactor, {{"retention.ms", "-1"}});
  cluster_->Await([&] { return cluster_->image().FindTopic(topic).has_value(); }, kHandOverLimit);
  for (PartitionHistory* partition : ledger_->LivePartitions()) {
    if (partition->topic == topic) return partition;
  }
  cluster_->report().Violate("starts", absl::StrCat("the topic ", topic, " isn't created"));
  return nullptr;
}

void Defaults::CheckHandOvers(absl::FunctionRef<void()> await_in_sync) {
  Report& report = cluster_->report();
  report.Trace("PHASE hand-overs");
  Xoshiro random(cluster_->plan().seed * 0x9e3779b97f4a7c15 + 12);
  PartitionHistory* const partition = Create(kHandOverTopic, 1);
  if (partition == nullptr) return;
  for (int left = Pick(random, {2, 3}); left > 0 && !report.failed(); --left) {
    HandOver(partition, random);
    await_in_sync();
  }
  if (!report.failed()) CheckAcknowledged(partition->id);
  admin_.DeleteTopic(kHandOverTopic);
}

void Defaults::HandOver(PartitionHistory* partition, Random& random) {
  const PartitionId id = partition->id;
  const PartitionInfo before = *cluster_->Find(id);
  const size_t acknowledged = producer_.acknowledged().size();
  producer_.Start(id);
  if (!cluster_->Await([&] { return producer_.acknowledged().size() >= acknowledged + 5; }, kHandOverLimit))
    cluster_->report().Violate("writable", "a healthy partition refuses acks=1");
  Machine& leader = cluster_->At(before.leader.value());
  const auto await_successor = [&] {
    cluster_->Await([&] { return cluster_->Find(id)->leader != before.leader; }, absl::Milliseconds(500));
    cluster_->RunFor(4 * cluster_->plan().latency + absl::Milliseconds(5));
    producer_.Stop();
  };
  if (before.leader != before.replicas.front()) {
    cluster_->report().Count("hand-overs by a preferred election");
    admin_.Elect(partition, /*unclean=*/false);
    await_successor();
  } else if (random.Below(3) == 0) {
    cluster_->report().Count("hand-overs by a move");
    std::vector<int32_t> others;
    for (int broker = 1; broker <= cluster_->plan().brokers(); ++broker) {
      if (broker != leader.id()) others.push_back(broker);
    }
    admin_.Reassign(*partition, std::move(others));
    await_successor();
  } else {
    cluster_->report().Count("hand-overs by a restart");
    leader.Drain();
    await_successor();
    cluster_->Await([&] { return leader.drained(); }, kHandOverLimit);
    leader.Exit();
    leader.Start().IgnoreError();
  }
}

void Defaults::CheckAcknowledged(const PartitionId& id) {
  const std::map<int64_t, std::string>& acknowledged = producer_.acknowledged();
  const auto log = std::make_shared<HandOverLog>();
  const auto has_read_all = [&] {
    if (acknowledged.empty() || log->position > acknowledged.rbegin()->first) return true;
    ReadOn(*cluster_, id, log);
    return false;
  };
  cluster_->Await(has_read_all, kHandOverLimit);
  for (const auto& [offset, value] : acknowledged) {
    if (log->values[offset] == value) continue;
    return cluster_->report().Violate(
        "hand-over-keeps", absl::StrCat("'", value, "' was acknowledged at offset ", offset, ", and is lost"));
  }
}

void Defaults::BeginGrowth() {
  cluster_->report().Trace("PHASE growth");
  for (int broker = 2; broker <= cluster_->plan().brokers(); ++broker) admin_.Cordon(broker, true);
  const PartitionHistory* const partition = Create(kGrowingTopic, 2);
  if (partition == nullptr) return;
  const MetadataImage& image = cluster_->image();
  if (partition->replicas != 1 ||
      metadata::FactorChoiceOf(image, partition->id.topic) != metadata::FactorChoice::kCluster)
    return cluster_->report().Violate("rejoins", "a topic that one broker takes doesn't wait for the others");
  cluster_->report().Count("topics that grow");
  cluster_->RunFor(absl::Seconds(1));
  for (int broker = 2; broker <= cluster_->plan().brokers(); ++broker) admin_.Cordon(broker, false);
}

bool Defaults::MustGrow(const PartitionHistory& partition, const PartitionInfo& info) const {
  const MetadataImage& image = cluster_->image();
  return std::ssize(info.replicas) < cluster_->plan().brokers() && !image.has_unconfirmed_recovery() &&
         metadata::FactorChoiceOf(image, partition.id.topic) == metadata::FactorChoice::kCluster;
}

}  // namespace quorate::cluster_simulator
