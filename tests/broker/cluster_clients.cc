#include "broker/cluster_clients.h"

#include <algorithm>
#include <deque>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "broker/batches/batch_builder.h"
#include "wire/messages/produce.h"

namespace quorate::broker {
namespace {

constexpr size_t kInFlightMax = 5;
constexpr absl::Duration kRetryAfter = absl::Milliseconds(60);
constexpr int16_t kProduceVersion = 13;

}  // namespace

void ClusterClients::Produce(int producer) {
  Producer& self = producers_[static_cast<size_t>(producer)];
  // The leader remembers only a producer's last five batches for deduplication. So, like a real client, stay within
  // five batches of the oldest unacknowledged batch.
  if (!self.open.empty() && self.batches - self.open.front().number >= kInFlightMax) return;
  // Batch 1 waits until batch 0 is acknowledged, because the simulated network can reorder requests. Without the wait:
  // 1. Batch 1 reaches the leader first.
  // 2. The leader accepts it, because a non-empty partition accepts any sequence from an unknown producer (K-I5).
  // 3. The leader rejects every retry of batch 0 as out of order.
  if (self.batches == 1 && !self.open.empty()) return;
  Batch batch;
  batch.number = self.batches++;
  wire::BatchBuilder builder({.producer_id = producer, .producer_epoch = 0, .base_sequence = self.next_sequence});
  const uint64_t records = 1 + stage_.random.Below(3);
  for (uint64_t i = 0; i < records; ++i) {
    batch.values.push_back(absl::StrCat(producer, ":", self.records++));
    builder.Add({.timestamp = absl::ToUnixMillis(stage_.clock.WallNow()), .value = batch.values.back()});
  }
  self.next_sequence += static_cast<int32_t>(records);
  batch.bytes = std::make_shared<const std::string>(builder.Build());
  self.open.push_back(std::move(batch));
  SendOpen(producer);
}

void ClusterClients::SendOpen(int producer) {
  for (Batch& batch : producers_[static_cast<size_t>(producer)].open) {
    if (batch.on_its_way) continue;
    batch.on_its_way = true;
    Send(producer, batch);
    stage_.Later(kRetryAfter, [this, producer, number = batch.number] {
      for (Batch& open : producers_[static_cast<size_t>(producer)].open) {
        if (open.number == number) open.on_its_way = false;
      }
      SendOpen(producer);
    });
  }
}

void ClusterClients::Send(int producer, const Batch& batch) {
  const int index = producer % stage_.options.partitions;
  const NodeId leader = controller_.Partition(index).leader;
  // Sometimes pick a random broker, as a client with stale metadata does.
  const int to = leader == kNoNode || stage_.random.Below(8) == 0
                     ? static_cast<int>(1 + stage_.random.Below(static_cast<uint64_t>(stage_.options.brokers)))
                     : leader.value();
  stage_.Later(
      stage_.Below(stage_.options.delay_max), [this, producer, to, index, number = batch.number, bytes = batch.bytes] {
        if (!stage_.alive(to)) return;
        const auto frame = std::make_shared<const std::string>(*bytes);  // a copy: the leader writes offsets into it
        wire::ProduceRequest request;
        request.acks = -1;
        request.timeout_ms = 300;
        request.topic_data.push_back({"orders", controller_.topic().value(), {{index, absl::string_view(*frame)}}});
        stage_.node(to).replicas->Produce(
            {}, kProduceVersion, std::move(request), frame,
            [this, producer, number, to, life = stage_.node(to).life](const wire::ProduceResponse& response) {
              if (stage_.node(to).life != life) return;  // a crashed broker sends no response
              const auto& answer = response.responses.at(0).partition_responses.at(0);
              stage_.Later(stage_.Below(stage_.options.delay_max), [this, producer, number, error = answer.error_code] {
                OnProduced(producer, number, error);
              });
            });
      });
}

void ClusterClients::OnProduced(int producer, size_t number, int16_t error) {
  if (error != 0) return;  // the batch is retried later
  std::deque<Batch>& open = producers_[static_cast<size_t>(producer)].open;
  const auto batch = std::find_if(open.begin(), open.end(), [&](const Batch& other) { return other.number == number; });
  if (batch == open.end()) return;  // already acknowledged
  stage_.totals.acknowledged += static_cast<int64_t>(batch->values.size());
  open.erase(batch);
}

bool ClusterClients::all_acknowledged() const {
  return std::all_of(producers_.begin(), producers_.end(),
                     [](const Producer& producer) { return producer.open.empty(); });
}

}  // namespace quorate::broker
