// Tests the in-process Producer: how records reach their partitions, and which results the callbacks get.
#include <set>
#include <stdexcept>

#include "absl/strings/match.h"
#include "node/records_fixture.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::node {
namespace {

TEST_CASE("Keys map to the same partitions as in Kafka's Java client") {
  RecordsCluster cluster;
  cluster.StartAll();
  constexpr int32_t kPartitions = 97;
  REQUIRE(cluster.Create(1, "orders", kPartitions, 1).ok());
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
  // These keys and their murmur2 hashes come from Kafka's own tests.
  const std::vector<std::pair<const char*, int32_t>> hashes = {
      {"21", -973932308},
      {"foobar", -790332482},
      {"a-little-bit-long-string", -985981536},
      {"a-little-bit-longer-string", -1486304829},
      {"lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58897971},
      {"abc", 479470107}};
  for (const auto& [key, hash] : hashes) {
    CHECK(cluster.Send(*producer, {.topic = "orders", .key = key})->partition == (hash & 0x7fffffff) % kPartitions);
  }
}

TEST_CASE("With Partitioner::kCrc32, keys map to the same partitions as in librdkafka", "[partitioner]") {
  RecordsCluster cluster;
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 97, 1).ok());
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1, {.partitioner = Partitioner::kCrc32});
  // The results of rd_kafka_msg_partitioner_consistent_random in librdkafka 2.0.2.
  const std::vector<std::pair<const char*, int32_t>> placed = {
      {"21", 80}, {"foobar", 41}, {"abc", 62}, {"customer-4711", 96}, {"a-little-bit-longer-string", 28}};
  for (const auto& [key, partition] : placed) {
    CHECK(cluster.Send(*producer, {.topic = "orders", .key = key})->partition == partition);
  }
  const std::string large(20'000, 'x');
  std::set<int32_t> of_empty_key;
  for (int i = 0; i < 5; ++i) {
    of_empty_key.insert(cluster.Send(*producer, {.topic = "orders", .key = "", .value = large})->partition);
  }
  CHECK(of_empty_key.size() > 1);
}

TEST_CASE("A record is stored unchanged, compressed or not, and a missing topic is created") {
  RecordsCluster cluster;
  cluster.StartAll();
  const auto compression = GENERATE(RecordCompression::kNone, RecordCompression::kGzip, RecordCompression::kSnappy,
                                    RecordCompression::kLz4, RecordCompression::kZstd);
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1, {.compression = compression});
  const absl::Time then = absl::FromUnixMillis(1'577'836'700'123);
  const absl::StatusOr<RecordPosition> first =
      cluster.Send(*producer, {.topic = "orders",
                               .key = "k",
                               .value = "v",
                               .headers = {{"a", "1"}, {"a", std::nullopt}, {"b", ""}},
                               .timestamp = then});
  INFO(first.status());
  REQUIRE(first.ok());
  CHECK(*first == RecordPosition{0, Offset(0)});
  CHECK(*cluster.Send(*producer, {.topic = "orders"}) == RecordPosition{0, Offset(1)});

  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1);
  const absl::StatusOr<FetchedRecords> read = cluster.Read(*consumer, {"orders", 0}, ReadFrom::Beginning());
  INFO(read.status());
  REQUIRE(read.ok());
  REQUIRE_FALSE(read->records.empty());
  const ConsumerRecord& record = read->records[0];
  CHECK(record.offset == Offset(0));
  CHECK(record.key == "k");
  CHECK(record.value == "v");
  CHECK(record.headers == std::vector<RecordHeader>{{"a", "1"}, {"a", std::nullopt}, {"b", ""}});
  CHECK(record.timestamp == then);
  const absl::StatusOr<FetchedRecords> second = cluster.Read(*consumer, {"orders", 0}, ReadFrom::At(Offset(1)));
  REQUIRE(second.ok());
  REQUIRE(second->records.size() == 1);
  CHECK(second->records[0].key == std::nullopt);
  CHECK(second->records[0].value == std::nullopt);
  CHECK(second->next == Offset(2));
  CHECK(second->high_watermark == Offset(2));
}

TEST_CASE("Records sent while a batch is in flight share a batch, and their callbacks run in order") {
  RecordsCluster cluster;
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 1, 1).ok());
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
  REQUIRE(cluster.Send(*producer, {.topic = "orders", .value = "first"}).ok());
  constexpr int kCount = 5000;
  std::vector<int64_t> offsets;
  const uint64_t syncs = cluster.At(1).files.CountOf(testing::FileCall::kSync);
  for (int i = 0; i < kCount; ++i) {
    producer->Send({.topic = "orders", .value = absl::StrCat(i)}, [&](const absl::StatusOr<RecordPosition>& stored) {
      REQUIRE(stored.ok());
      offsets.push_back(stored->offset.value());
    });
  }
  REQUIRE(cluster.Await([&] { return offsets.size() == kCount; }));
  CHECK(cluster.At(1).files.CountOf(testing::FileCall::kSync) - syncs < 20);
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1);
  const std::vector<std::string> values = cluster.ReadAll(*consumer, {"orders", 0});
  REQUIRE(values.size() == kCount + 1);
  for (int i = 0; i < kCount; ++i) {
    REQUIRE(offsets[static_cast<size_t>(i)] == i + 1);
    REQUIRE(values[static_cast<size_t>(i) + 1] == absl::StrCat(i));
  }
}

TEST_CASE("A producer partitions records by key, spreads those without a key, and honours an explicit partition") {
  RecordsCluster cluster;
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 8, 1).ok());
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
  const int32_t of_key = cluster.Send(*producer, {.topic = "orders", .key = "a"})->partition;
  CHECK(cluster.Send(*producer, {.topic = "orders", .key = "a"})->partition == of_key);
  CHECK(cluster.Send(*producer, {.topic = "orders", .partition = 5, .key = "a"})->partition == 5);
  std::vector<bool> used(8);
  const std::string large(20'000, 'x');
  for (int i = 0; i < 200; ++i) {
    used[static_cast<size_t>(cluster.Send(*producer, {.topic = "orders", .value = large})->partition)] = true;
  }
  CHECK(used == std::vector<bool>(8, true));
}

TEST_CASE("A refused record's error gives the cause, and oversized batches are split") {
  RecordsCluster cluster;
  cluster.Configure([](NodeOptions& options) {
    options.broker.auto_create_topics = false;
    options.properties["message.max.bytes"] = "20000";
  });
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 2, 1).ok());
  const auto compression = GENERATE(RecordCompression::kNone, RecordCompression::kLz4);
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1, {.compression = compression});
  const absl::Status unknown = cluster.Send(*producer, {.topic = "nothing"}).status();
  CHECK(KafkaErrorOf(unknown) == 3);
  CHECK(OutcomeOf(unknown) == Outcome::kNotApplied);
  CHECK(KafkaErrorOf(cluster.Send(*producer, {.topic = "orders", .partition = 2}).status()) == 3);
  CHECK(ReasonOf(cluster.Send(*producer, {.topic = "orders", .partition = -1}).status()) == Reason::kInvalidArgument);

  std::string noise;
  Xoshiro random(7);
  while (noise.size() < 30'000) noise.push_back(static_cast<char>(random.Next()));
  const absl::Status large = cluster.Send(*producer, {.topic = "orders", .partition = 0, .value = noise}).status();
  CHECK(ReasonOf(large) == Reason::kTooLarge);
  CHECK(OutcomeOf(large) == Outcome::kNotApplied);

  // Together these records are too large for one batch, and one of them is too large even by itself.
  int stored = 0;
  int refused = 0;
  for (int i = 0; i < 100; ++i) {
    const size_t size = i == 50 ? 25'000 : 1'000;
    producer->Send({.topic = "orders", .partition = 0, .key = absl::StrCat(i), .value = noise.substr(0, size)},
                   [&](const absl::StatusOr<RecordPosition>& result) { ++(result.ok() ? stored : refused); });
  }
  REQUIRE(cluster.Await([&] { return stored + refused == 100; }));
  CHECK(refused == 1);
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1);
  CHECK(cluster.ReadAll(*consumer, {"orders", 0}).size() == 99);
}

TEST_CASE("A producer refuses records at once while its buffer is full, and accepts them when space is free") {
  RecordsCluster cluster;
  cluster.StartAll();
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1, {.buffer_bytes = 10'000});
  CHECK(ReasonOf(cluster.Send(*producer, {.topic = "orders", .value = std::string(10'000, 'x')}).status()) ==
        Reason::kTooLarge);
  int stored = 0;
  std::vector<absl::Status> refused;
  for (int i = 0; i < 20; ++i) {
    producer->Send({.topic = "orders", .value = std::string(1'000, 'x')},
                   [&](const absl::StatusOr<RecordPosition>& result) {
                     result.ok() ? void(++stored) : refused.push_back(result.status());
                   });
  }
  REQUIRE(cluster.Await([&] { return static_cast<size_t>(stored) + refused.size() == 20; }));
  CHECK(stored == 9);
  for (const absl::Status& status : refused) {
    CHECK(ReasonOf(status) == Reason::kOverloaded);
    CHECK(OutcomeOf(status) == Outcome::kNotApplied);
  }
  CHECK(cluster.Send(*producer, {.topic = "orders", .value = "x"}).ok());
}

TEST_CASE("A refused TrySend doesn't consume the callback, and buffer space is freed one record at a time") {
  RecordsCluster cluster;
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 1, 1).ok());
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1, {.buffer_bytes = 10'000});
  const std::string value(1'000, 'x');
  const ProducerRecord record{.topic = "orders", .value = value};
  int called = 0;
  const auto refill = [&](const absl::StatusOr<RecordPosition>&) {
    ++called;
    // The buffer was full. Just before this callback, the producer freed the space of this record only, not of its
    // whole batch. Exactly one new record fits now.
    CHECK(producer->TrySend(record, nullptr).ok());
    CHECK(ReasonOf(producer->SendOrWait(record, nullptr, absl::Hours(1))) == Reason::kOverloaded);
  };
  for (int i = 0; i < 9; ++i) REQUIRE(producer->TrySend(record, refill).ok());
  Producer::Done kept = refill;
  const absl::Status full = producer->TrySend(record, static_cast<Producer::Done&&>(kept));
  CHECK(ReasonOf(full) == Reason::kOverloaded);
  CHECK(OutcomeOf(full) == Outcome::kNotApplied);
  CHECK(static_cast<bool>(kept));
  REQUIRE(cluster.Await([&] { return called == 9; }));
}

TEST_CASE("A record for a missing partition neither fails nor delays the records behind it") {
  RecordsCluster cluster;
  cluster.StartAll();
  if (GENERATE(true, false)) REQUIRE(cluster.Create(1, "orders", 1, 1).ok());
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
  Stored wrong;
  producer->Send({.topic = "orders", .partition = 7},
                 [&](absl::StatusOr<RecordPosition> result) { wrong = std::move(result); });
  int64_t stored = 0;
  for (int i = 0; i < 1000; ++i) {
    producer->Send({.topic = "orders"}, [&](const absl::StatusOr<RecordPosition>& result) {
      if (result.ok() && result->offset == Offset(stored)) ++stored;
    });
  }
  REQUIRE(cluster.Await([&] { return stored == 1000; }));
  CHECK_FALSE(wrong.has_value());
  REQUIRE(cluster.Await([&] { return wrong.has_value(); }));
  CHECK(KafkaErrorOf(wrong->status()) == kafka_errors::kUnknownTopicOrPartition);
}

TEST_CASE("When the topic refuses one record, the other records of the batch are still stored") {
  RecordsCluster cluster;
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 1, 1).ok());
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
  std::vector<int> refused;
  std::vector<std::string> stored;
  for (int i = 0; i < 100; ++i) {
    // InfinitePast is valid, because it means "no timestamp". The topic refuses InfiniteFuture.
    const absl::Time time = i % 40 == 1 ? absl::InfiniteFuture() : absl::InfinitePast();
    producer->Send({.topic = "orders", .value = absl::StrCat(i), .timestamp = time},
                   [&, i](const absl::StatusOr<RecordPosition>& result) {
                     result.ok() ? stored.push_back(absl::StrCat(i)) : refused.push_back(i);
                   });
  }
  REQUIRE(cluster.Await([&] { return stored.size() + refused.size() == 100; }));
  CHECK(refused == std::vector<int>{1, 41, 81});
  CHECK(cluster.ReadAll(*cluster.MakeConsumer(1), {"orders", 0}) == stored);
}

TEST_CASE("A producer uses the new partition count after a topic is deleted and recreated") {
  RecordsCluster cluster;
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 1, 1).ok());
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
  CHECK(cluster.Send(*producer, {.topic = "orders", .key = "abc"})->partition == 0);
  REQUIRE(cluster.Delete(1, "orders").ok());
  REQUIRE(cluster.Create(1, "orders", 10, 1).ok());
  CHECK(cluster.Send(*producer, {.topic = "orders", .key = "abc"})->partition == 7);
}

TEST_CASE("A null node is an invalid argument") {
  CHECK(ReasonOf(Producer::Create(nullptr, {}).status()) == Reason::kInvalidArgument);
  CHECK(ReasonOf(Consumer::Create(nullptr, {}).status()) == Reason::kInvalidArgument);
}

TEST_CASE("Destroying a producer's node completes the pending sends, and later sends fail at once") {
  RecordsCluster cluster;
  cluster.StartAll();
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1);
  REQUIRE(cluster.Send(*producer, {.topic = "orders", .value = "x"}).ok());
  std::vector<Stored> stored(10);
  for (Stored& each : stored) {
    producer->Send({.topic = "orders", .value = "y"},
                   [&each](absl::StatusOr<RecordPosition> result) { each = std::move(result); });
  }
  std::optional<absl::Status> read;
  consumer->Read({"orders", 0}, ReadFrom::End(), {.wait_max = absl::Minutes(1)},
                 [&](const absl::StatusOr<FetchedRecords>& records) { read = records.status(); });
  cluster.At(1).node.reset();
  for (const Stored& each : stored) REQUIRE(each.has_value());
  REQUIRE(read.has_value());
  CHECK_FALSE(read->ok());
  Stored late;
  producer->Send({.topic = "orders"}, [&](absl::StatusOr<RecordPosition> result) { late = std::move(result); });
  REQUIRE(late.has_value());
  CHECK(ReasonOf(late->status()) == Reason::kShuttingDown);
  CHECK(OutcomeOf(late->status()) == Outcome::kNotApplied);
  CHECK(ReasonOf(consumer->Poll(absl::ZeroDuration()).status()) == Reason::kShuttingDown);
}

TEST_CASE("Destroying a producer, even inside a send callback, completes its pending sends") {
  RecordsCluster cluster;
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 1, 1).ok());
  std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
  int called = 0;
  const bool from_within = GENERATE(false, true);
  for (int i = 0; i < 10; ++i) {
    producer->Send({.topic = "orders", .value = "x"}, [&, i](const absl::StatusOr<RecordPosition>&) {
      ++called;
      if (i != 3 || !from_within) return;
      producer.reset();
      CHECK(called == 10);
    });
  }
  if (from_within) {
    REQUIRE(cluster.Await([&] { return producer == nullptr; }));
  } else {
    producer.reset();
  }
  CHECK(called == 10);
  cluster.executor().RunFor(absl::Minutes(3));
  CHECK(called == 10);
}

TEST_CASE("F-H01: a callback that throws stops the node, and the remaining callbacks still run") {
  RecordsCluster cluster;
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 1, 1).ok());
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
  int called = 0;
  for (int i = 0; i < 10; ++i) {
    producer->Send({.topic = "orders"}, [&](const absl::StatusOr<RecordPosition>&) {
      if (++called == 1) throw std::runtime_error("the host is unwell");
    });
  }
  REQUIRE(cluster.Await([&] { return called == 10 && !cluster.At(1).fault.ok(); }));
  CHECK(absl::StrContains(cluster.At(1).fault.message(), "the host is unwell"));
}

TEST_CASE("Invalid producer options are refused, all in one error") {
  RecordsCluster cluster;
  cluster.StartAll();
  const absl::Status status =
      Producer::Create(cluster.At(1).node.get(), {.delivery_timeout = absl::InfiniteDuration(), .batch_bytes = 0})
          .status();
  CHECK(ReasonOf(status) == Reason::kInvalidArgument);
  CHECK(absl::StrContains(status.message(), "delivery_timeout"));
  CHECK(absl::StrContains(status.message(), "batch_bytes"));
  CHECK(ReasonOf(Consumer::Create(cluster.At(1).node.get(), {.partition_bytes = 0}).status()) ==
        Reason::kInvalidArgument);
}

}  // namespace
}  // namespace quorate::node
