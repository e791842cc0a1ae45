// Tests that producer state is cheap to restore, and that it survives restarts and the deletion of records.
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "broker/batches/batch_builder.h"
#include "broker/journal/catalog/catalog.h"
#include "broker/replicas/producer_budget.h"
#include "broker/replicas_fixture.h"
#include "cluster/partition/producers.h"

namespace quorate::broker {
namespace {

std::string BatchOfProducer(int64_t producer, int32_t sequence, size_t bytes = 1) {
  return Sent{.values = {std::string(bytes, 'x')}, .producer = producer, .sequence = sequence}.Build();
}

// Restarts the broker with a 64 MiB journal (write-ahead log). The fixture's default is only 1 MiB.
void EnlargeJournal(OneBroker& broker) {
  broker.Stop();
  broker.machine.options.journal_bytes = 64u << 20;
  broker.Start();
}

// Returns how many bytes the broker reads from the disk to serve the first request for the partition.
uint64_t BytesReadToOpen(OneBroker& broker, int64_t end) {
  const auto bytes = std::make_shared<uint64_t>(0);
  broker.machine.files.SetHook([bytes](const testing::FileCallInfo& info) {
    if (info.call == testing::FileCall::kRead) *bytes += info.length;
    return absl::OkStatus();
  });
  CHECK(broker.OffsetNow("orders", -1).offset == end);
  broker.machine.files.SetHook(nullptr);
  return *bytes;
}

TEST_CASE("opening a partition reads only the end of its log", "[producer_state]") {
  for (const int64_t producer : {-1, 7}) {
    CAPTURE(producer);
    OneBroker broker;
    EnlargeJournal(broker);
    broker.CreateTopic("orders");
    for (int i = 0; i < 32; ++i) {
      REQUIRE(broker.SendNow("orders", BatchOfProducer(producer, i, 200'000)).error_code == 0);
    }
    broker.Crash();
    broker.Start();
    CHECK(BytesReadToOpen(broker, 32) < 2'000'000);
  }
}

TEST_CASE("a log without a producer snapshot is read whole only once", "[producer_state]") {
  OneBroker broker;
  EnlargeJournal(broker);
  const journal::PartitionKey key{broker.CreateTopic("orders").value(), 0};
  REQUIRE(broker.machine.Create(key).ok());
  for (int i = 0; i < 32; ++i) REQUIRE(broker.machine.Append(key, journal::MakeBatch(i, 0, 1, 200'000)).ok());
  CHECK(BytesReadToOpen(broker, 32) > 6'000'000);
  broker.Crash();
  broker.Start();
  CHECK(BytesReadToOpen(broker, 32) < 2'000'000);
}

TEST_CASE("a producer's duplicates and sequence gaps are still detected after DeleteRecords and a crash",
          "[producer_state]") {
  OneBroker broker;
  EnlargeJournal(broker);
  broker.CreateTopic("orders");
  for (int i = 0; i < 15; ++i) REQUIRE(broker.SendNow("orders", BatchOfProducer(7, i, 100'000)).error_code == 0);
  const auto deleted = broker.Delete("orders", 15);
  broker.machine.Run();
  REQUIRE(deleted->has_value());
  broker.Crash();
  broker.Start();
  CHECK(broker.SendNow("orders", BatchOfProducer(7, 14)).base_offset == 14);
  CHECK(broker.SendNow("orders", BatchOfProducer(7, 16)).error_code == wire::kOutOfOrderSequenceNumber);
  CHECK(broker.SendNow("orders", BatchOfProducer(7, 15)).base_offset == 15);
}

TEST_CASE("a producer can continue after retention deletes batches newer than the producer snapshot",
          "[producer_state]") {
  OneBroker broker;
  EnlargeJournal(broker);
  const journal::PartitionKey key{broker.CreateTopic("orders").value(), 0};
  for (int i = 0; i < 15; ++i) REQUIRE(broker.SendNow("orders", BatchOfProducer(7, i, 100'000)).error_code == 0);
  broker.Crash();
  broker.Start();
  REQUIRE(
      broker.machine.Call([&](auto done) { broker.machine.journal->AdvanceLogStart(key, Offset(15), std::move(done)); })
          .ok());
  CHECK(broker.SendNow("orders", BatchOfProducer(7, 0)).error_code == wire::kOutOfOrderSequenceNumber);
  CHECK(broker.SendNow("orders", BatchOfProducer(7, 15)).base_offset == 15);
  CHECK(broker.SendNow("orders", BatchOfProducer(7, 17)).error_code == wire::kOutOfOrderSequenceNumber);
}

TEST_CASE("a producer can continue after compaction leaves a placeholder for its last batch", "[producer_state]") {
  OneBroker broker;
  const journal::PartitionKey key{broker.CreateTopic("orders").value(), 0};
  std::string first = BatchOfProducer(7, 0);
  wire::SetBaseOffset(0, first.data());
  wire::SetLeaderEpoch(0, first.data());
  REQUIRE(broker.machine.Create(key).ok());
  REQUIRE(broker.machine.Append(key, first).ok());
  REQUIRE(broker.machine.Append(key, wire::EmptyBatch(1, 0)).ok());
  CHECK(broker.SendNow("orders", BatchOfProducer(7, 2)).base_offset == 2);
  CHECK(broker.SendNow("orders", BatchOfProducer(7, 4)).error_code == wire::kOutOfOrderSequenceNumber);
}

TEST_CASE("a producer loses no batch when its topic is deleted and created again", "[producer_state]") {
  OneBroker broker;
  const TopicId old = broker.CreateTopic("orders");
  REQUIRE(broker.SendNow("orders", BatchOfProducer(7, 0)).error_code == 0);
  broker.Apply({metadata::RemoveTopicRecord{old}});
  broker.machine.Run();
  CHECK(broker.SendNow("orders", BatchOfProducer(7, 1)).error_code == wire::kUnknownTopicOrPartition);
  broker.CreateTopic("orders");
  CHECK(broker.SendNow("orders", BatchOfProducer(8, 40)).base_offset == 0);
  CHECK(broker.SendNow("orders", BatchOfProducer(7, 2)).error_code == wire::kNotLeaderOrFollower);
  CHECK(broker.SendNow("orders", BatchOfProducer(7, 1)).base_offset == 1);
  CHECK(broker.SendNow("orders", BatchOfProducer(7, 2)).base_offset == 2);
}

TEST_CASE("a partition with the maximum number of producers refuses new ones and evicts none", "[producer_state]") {
  OneBroker broker;
  broker.settings["orders"].producers_max = 3;
  broker.CreateTopic("orders");
  for (int id = 0; id < 3; ++id) REQUIRE(broker.SendNow("orders", BatchOfProducer(id, 0)).error_code == 0);
  const OneBroker::ProducePart refused = broker.SendNow("orders", BatchOfProducer(3, 0));
  CHECK(refused.error_code == wire::kPolicyViolation);
  CHECK(absl::StrContains(refused.error_message.value_or(""), "quorate.partition.producers.max"));
  CHECK(broker.SendNow("orders", BatchOfProducer(0, 0)).base_offset == 0);
  CHECK(broker.SendNow("orders", BatchOfProducer(-1, 0)).base_offset == 3);
  broker.machine.RunFor(absl::Hours(25));
  CHECK(broker.SendNow("orders", BatchOfProducer(3, 0)).base_offset == 4);
}

TEST_CASE("a full memory budget evicts the broker's longest idle producer, but none that may retry",
          "[producer_state]") {
  OneBroker broker({.producer_state_bytes = 3 * ProducerBudget::kBytesPerProducer});
  const TopicId orders = broker.CreateTopic("orders", 3);
  const auto send = [&](int64_t producer, int partition, int32_t sequence = 0) {
    return broker.SendNow("orders", BatchOfProducer(producer, sequence), -1, partition);
  };
  for (int id = 0; id < 3; ++id) {
    REQUIRE(send(id, id).error_code == 0);
    broker.machine.RunFor(absl::Minutes(1));
  }
  CHECK(send(3, 0).error_code == wire::kNotEnoughReplicas);
  CHECK(send(0, 0, 1).base_offset == 1);
  CHECK(send(-1, 0).base_offset == 2);
  broker.machine.RunFor(absl::Minutes(7));
  CHECK(send(3, 0).error_code == wire::kNotEnoughReplicas);
  SECTION("after the retry window") {
    broker.machine.RunFor(absl::Minutes(10));
    CHECK(send(3, 0).base_offset == 3);
    CHECK(send(0, 0, 1).base_offset == 1);
    CHECK(send(2, 2).base_offset == 0);
    CHECK(send(1, 1).base_offset == 1);  // only this producer was forgotten
  }
  SECTION("a deleted topic returns its share") {
    broker.Apply({metadata::RemoveTopicRecord{orders}});
    broker.machine.RunFor(absl::Seconds(10));
    broker.CreateTopic("orders");
    for (int id = 3; id < 6; ++id) CHECK(send(id, 0).error_code == 0);
    CHECK(send(6, 0).error_code == wire::kNotEnoughReplicas);
  }
}

TEST_CASE("eviction spares open transactions, and believes only the timestamps of a backlog", "[producer_state]") {
  const auto batch = [](int64_t id) {
    return partition::BatchInfo{.base = Offset(id),
                                .producer_id = id,
                                .producer_epoch = 0,
                                .first_sequence = 0,
                                .transactional = id == 0,
                                .max_timestamp = 5};
  };
  partition::Producers table;
  table.Observe(batch(0), 10);
  table.Observe(batch(1), 100);
  table.Observe(batch(2), 100, /*is_backlog=*/true);
  table.Evict(9, 99);
  CHECK(table.size() == 2);
  CHECK_FALSE(table.EpochOf(2).has_value());
  table = partition::Producers::Decode(table.Encode(1000)).value();
  table.Evict(9, 1000);
  CHECK(table.size() == 1);
  CHECK(table.LongestIdleSinceMs() == INT64_MAX);
  table.Observe({.base = Offset(3), .producer_id = 0, .producer_epoch = 0, .marker = partition::Marker::kAbort}, 200);
  CHECK(table.LongestIdleSinceMs() == 200);
  table.Evict(9, 1000);
  CHECK(table.size() == 0);
  CHECK(table.AbortedIn(Offset(0), Offset(4)).size() == 1);
}

TEST_CASE("a snapshot above 1 MiB keeps all producers, and isn't rewritten for a few batches", "[producer_state]") {
  constexpr int64_t kCount = 120'000;
  OneBroker broker;
  broker.machine.options.queue_bytes = 32u << 20;
  EnlargeJournal(broker);
  const journal::PartitionKey key{broker.CreateTopic("orders").value(), 0};
  REQUIRE(broker.machine.Create(key).ok());
  std::string batches;
  for (int64_t id = 0; id < kCount; ++id) {
    std::string batch = BatchOfProducer(id, 0);
    wire::SetBaseOffset(id, batch.data());
    wire::SetLeaderEpoch(0, batch.data());
    batches += batch;
    if (id % 5000 == 4999) REQUIRE(broker.machine.Append(key, std::exchange(batches, {})).ok());
  }
  for (int i = 0; i < 10; ++i) CHECK(broker.SendNow("orders", BatchOfProducer(kCount, i, 200'000)).error_code == 0);
  CHECK(broker.machine.Open(key).value().snapshot_offset == Offset(kCount));
  CHECK(broker.machine.Open(key).value().snapshot.size() > 1U << 20);
  REQUIRE(broker.machine
              .Call([&](auto done) { broker.machine.journal->AdvanceLogStart(key, Offset(kCount), std::move(done)); })
              .ok());
  broker.Crash();
  broker.Start();
  for (const int64_t id : {int64_t{0}, kCount - 1})
    CHECK(broker.SendNow("orders", BatchOfProducer(id, 0)).base_offset == id);
}

TEST_CASE("a full table of producers fits into a snapshot of 1 MiB", "[producer_state]") {
  using partition::Producers;
  constexpr auto kCount = static_cast<int64_t>(Producers::kProducersMax);
  const auto batch = [](int64_t id, int32_t round) {
    return partition::BatchInfo{.base = Offset(5'000'000'000 + (round * kCount + id * 7919 % kCount) * 1000),
                                .last_delta = 999,
                                .producer_id = 1'000'000 + id * 100,
                                .producer_epoch = 0,
                                .first_sequence = 10'000'000 + round * 1000};
  };
  Producers table;
  for (int32_t round = 0; round < 2; ++round) {
    for (int64_t id = 0; id < kCount; ++id)
      table.Observe(batch(id, round), 1'700'000'000'000 + id * 7919 % kCount * 1700);
  }
  const std::string snapshot = table.Encode(1U << 20);
  CHECK(snapshot.size() <= 1U << 20);
  const absl::StatusOr<Producers> restored = Producers::Decode(snapshot);
  REQUIRE(restored.ok());
  int64_t known = 0;
  for (int64_t id = 0; id < kCount; ++id) {
    if (restored->Check(batch(id, 1), Producers::kProducersMax).duplicate_of == batch(id, 1).base) ++known;
  }
  CHECK(known == kCount);
  CHECK(restored->Check(batch(0, 0), Producers::kProducersMax).error == wire::kOutOfOrderSequenceNumber);
}

TEST_CASE("a snapshot records which producers may skip sequence numbers after a gap in the log", "[producer_state]") {
  const auto batch = [](int64_t id, int32_t sequence) {
    return partition::BatchInfo{.base = Offset(id), .producer_id = id, .producer_epoch = 0, .first_sequence = sequence};
  };
  partition::Producers table;
  table.Observe(batch(1, 0), 0);
  table.OnGap();
  table.Observe(batch(5, 0), 0);
  for (const size_t bytes_max : {size_t{1000}, size_t{0}}) {
    const absl::StatusOr<partition::Producers> restored = partition::Producers::Decode(table.Encode(bytes_max));
    REQUIRE(restored.ok());
    CHECK(restored->Check(batch(1, 0), 10).duplicate_of == Offset(1));
    CHECK(restored->Check(batch(1, 9), 10).error == 0);
    CHECK(restored->Check(batch(5, 9), 10).error == wire::kOutOfOrderSequenceNumber);
  }
}

TEST_CASE("a Produce request doesn't time out while it waits only for the leader's own flush", "[producer_state]") {
  OneBroker broker;
  broker.CreateTopic("orders");
  for (const int16_t acks : {int16_t{1}, int16_t{-1}}) {
    std::string batch = Sent{}.Build();
    wire::ProduceRequest request;
    request.acks = acks;
    request.timeout_ms = 0;
    request.topic_data.push_back({"orders", Uuid(), {{0, absl::string_view(batch)}}});
    const auto response = broker.Produce(std::move(request));
    broker.machine.Run();
    CHECK(response->value().responses.at(0).partition_responses.at(0).error_code == 0);
    broker.Crash();  // releases the journal's reference to `batch`
    broker.Start();
  }
}

}  // namespace
}  // namespace quorate::broker
