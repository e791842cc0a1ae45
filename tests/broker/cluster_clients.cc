#include "broker/cluster_clients.h"

#include <algorithm>
#include <deque>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "wire/batch_builder.h"
#include "wire/messages/fetch.h"
#include "wire/messages/produce.h"
#include "wire/record_batch.h"
#include "wire/records.h"

namespace quorate::broker {
namespace {

constexpr size_t kInFlightMax = 5;
constexpr absl::Duration kRetryAfter = absl::Milliseconds(60);
constexpr int16_t kProduceVersion = 13;
constexpr int16_t kConsumerFetchVersion = 17;

}  // namespace

void ClusterClients::Produce(int producer) {
  Producer& self = producers_[static_cast<size_t>(producer)];
  // None goes further than five beyond the first one that isn't acknowledged, as clients do: the leader knows no more.
  if (!self.open.empty() && self.batches - self.open.front().number >= kInFlightMax) return;
  // A partition that has records takes any sequence from a producer that it doesn't know (K-I5): were the second batch
  // there first, the first one would be refused for good. Over one connection they arrive in order; here not.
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
  // Its metadata may be old.
  const int to = leader == kNoNode || stage_.random.Below(8) == 0
                     ? static_cast<int>(1 + stage_.random.Below(static_cast<uint64_t>(stage_.options.brokers)))
                     : leader.value();
  stage_.Later(
      stage_.Below(stage_.options.delay_max), [this, producer, to, index, number = batch.number, bytes = batch.bytes] {
        if (!stage_.alive(to)) return;
        const auto frame = std::make_shared<const std::string>(*bytes);  // whoever takes it writes offsets into it
        wire::ProduceRequest request;
        request.acks = -1;
        request.timeout_ms = 300;
        request.topic_data.push_back({"orders", controller_.topic().value(), {{index, absl::string_view(*frame)}}});
        stage_.node(to).replicas->Produce(
            {}, kProduceVersion, std::move(request), frame,
            [this, producer, number, to, life = stage_.node(to).life](const wire::ProduceResponse& response) {
              if (stage_.node(to).life != life) return;  // the dead say nothing
              const auto& answer = response.responses.at(0).partition_responses.at(0);
              stage_.Later(stage_.Below(stage_.options.delay_max),
                           [this, producer, number, error = answer.error_code, base = Offset(answer.base_offset)] {
                             OnProduced(producer, number, error, base);
                           });
            });
      });
}

void ClusterClients::OnProduced(int producer, size_t number, int16_t error, Offset base) {
  if (error != 0) return;  // sent again when its time has come
  std::deque<Batch>& open = producers_[static_cast<size_t>(producer)].open;
  const auto batch = std::find_if(open.begin(), open.end(), [&](const Batch& other) { return other.number == number; });
  if (batch == open.end()) return;  // acknowledged before
  referee_.OnAcknowledged(producer % stage_.options.partitions, base, batch->values);
  open.erase(batch);
}

bool ClusterClients::all_acknowledged() const {
  return std::all_of(producers_.begin(), producers_.end(),
                     [](const Producer& producer) { return producer.open.empty(); });
}

void ClusterClients::Consume(int id) {
  for (int index = 0; index < stage_.options.partitions; ++index) ConsumePartition(id, index);
}

void ClusterClients::ConsumePartition(int id, int index) {
  if (!stage_.alive(id)) return;
  wire::FetchRequest request;
  request.max_wait_ms = 0;
  wire::FetchRequest::FetchPartition partition;
  partition.partition = index;
  partition.fetch_offset = stage_.node(id).shown[index].value();
  partition.partition_max_bytes = 1 << 20;
  request.topics.push_back({"orders", controller_.topic().value(), {partition}});
  stage_.node(id).replicas->Fetch({}, kConsumerFetchVersion, std::move(request),
                                  [this, id, index, life = stage_.node(id).life](const wire::FetchResponse& response) {
                                    if (stage_.node(id).life == life) OnConsumed(id, index, response);
                                  });
}

void ClusterClients::OnConsumed(int id, int index, const wire::FetchResponse& response) {
  if (response.responses.empty()) return;
  const wire::FetchResponse::PartitionData& data = response.responses.at(0).partitions.at(0);
  if (data.error_code != 0) return;
  std::string bytes;
  for (const Piece& piece : data.records) {
    std::string part(piece.memory);
    if (piece.file != nullptr) REQUIRE(piece.file->ReadAt(piece.position, piece.length, &part).ok());
    bytes += part;
  }
  absl::string_view rest = bytes;
  while (const auto batch = wire::TakeBatch(&rest)) {
    if (!wire::HasRightCrc(batch->bytes)) referee_.Complain(absl::StrCat("broker ", id, " shows a damaged batch"));
    wire::RecordReader records(batch->records());
    while (const auto record = records.Next()) {
      referee_.Show(id, index, Offset(batch->header.base_offset + record->offset_delta),
                    std::string(record->value.value()));
    }
  }
}

std::string ClusterClients::DescribeProducers() const {
  std::string text;
  for (const Producer& producer : producers_) absl::StrAppend(&text, "producer has open ", producer.open.size(), "\n");
  return text;
}

}  // namespace quorate::broker
