// Tests Consumer, the client that reads records from inside a node's process.
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <fstream>
#include <functional>
#include <map>
#include <new>
#include <set>
#include <stdexcept>

#include "broker/batches/batch_builder.h"
#include "broker/client/group_member.h"
#include "broker/client/partition_fetch.h"
#include "node/records_fixture.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::node {
namespace {

using client::DecodeRecords;
using client::RawRecords;

// Polls under virtual time until `count` records have arrived, and returns them.
std::vector<std::string> PollFor(RecordsCluster& cluster, Consumer& consumer, size_t count) {
  std::vector<std::string> values;
  cluster.Await([&] {
    const absl::StatusOr<Consumer::Polled> polled = consumer.Poll(absl::ZeroDuration());
    INFO(polled.status());
    REQUIRE(polled.ok());
    for (const auto& [partition, fetched] : *polled) {
      for (const ConsumerRecord& record : fetched.records) values.emplace_back(record.value.value_or("(null)"));
    }
    return values.size() >= count;
  });
  return values;
}

TEST_CASE("Reading begins at an offset, at the beginning, at the end, or at a time") {
  RecordsCluster cluster;
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 1, 1).ok());
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1);
  const TopicPartition orders{"orders", 0};
  for (int i = 0; i < 10; ++i) {
    REQUIRE(cluster.Send(*producer, {.topic = "orders", .timestamp = absl::FromUnixSeconds(1'577'836'000 + i)}).ok());
  }
  const auto first = [&](ReadFrom from) {
    const absl::StatusOr<FetchedRecords> read = cluster.Read(*consumer, orders, from);
    INFO(read.status());
    REQUIRE(read.ok());
    return read->records.empty() ? kNoOffset : read->records[0].offset;
  };
  CHECK(first(ReadFrom::Beginning()) == Offset(0));
  CHECK(first(ReadFrom::At(Offset(3))) == Offset(3));
  CHECK(first(ReadFrom::Time(absl::FromUnixSeconds(1'577'836'005))) == Offset(5));
  CHECK(first(ReadFrom::Time(absl::FromUnixMillis(1'577'836'005'001))) == Offset(6));
  CHECK(first(ReadFrom::End()) == kNoOffset);
  CHECK(KafkaErrorOf(cluster.Read(*consumer, orders, ReadFrom::At(Offset(11))).status()) == 1);
  CHECK(KafkaErrorOf(cluster.Read(*consumer, {"nothing", 0}, ReadFrom::Beginning()).status()) == 3);

  // At the end of the log, a read waits for new records.
  std::optional<absl::StatusOr<FetchedRecords>> next;
  consumer->Read(orders, ReadFrom::Time(absl::FromUnixSeconds(1'600'000'000)), {.wait_max = absl::Minutes(1)},
                 [&](absl::StatusOr<FetchedRecords> records) { next = std::move(records); });
  cluster.executor().RunFor(absl::Seconds(30));
  CHECK_FALSE(next.has_value());
  REQUIRE(cluster.Send(*producer, {.topic = "orders", .value = "new"}).ok());
  REQUIRE(cluster.Await([&] { return next.has_value(); }, absl::Milliseconds(1)));
  REQUIRE(next->ok());
  REQUIRE((*next)->records.size() == 1);
  CHECK((*next)->records[0].value == "new");
}

TEST_CASE("Poll reads all assigned partitions, keeps their positions, and follows Seek") {
  RecordsCluster cluster;
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 3, 1).ok());
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1);
  CHECK(ReasonOf(consumer->Poll(absl::ZeroDuration()).status()) == Reason::kInvalidArgument);
  REQUIRE(consumer->Assign({{"orders", 0}, {"orders", 1}, {"orders", 2}}, ReadFrom::Beginning()).ok());
  CHECK(consumer->Position({"orders", 0}) == std::nullopt);
  const auto send = [&](int from, int to) {
    for (int i = from; i < to; ++i) {
      REQUIRE(cluster.Send(*producer, {.topic = "orders", .partition = i % 3, .value = absl::StrCat(i)}).ok());
    }
  };
  send(0, 30);
  const std::vector<std::string> values = PollFor(cluster, *consumer, 30);
  CHECK(std::set<std::string>(values.begin(), values.end()).size() == 30);
  CHECK(values.size() == 30);
  CHECK(consumer->Position({"orders", 1}) == Offset(10));
  send(30, 33);
  CHECK(PollFor(cluster, *consumer, 3).size() == 3);

  REQUIRE(consumer->Seek({"orders", 1}, ReadFrom::At(Offset(9))).ok());
  CHECK(PollFor(cluster, *consumer, 2) == std::vector<std::string>{"28", "31"});
  CHECK(ReasonOf(consumer->Seek({"orders", 3}, ReadFrom::End())) == Reason::kInvalidArgument);
  // The offset is out of range, so by default the consumer resets to the earliest offset.
  REQUIRE(consumer->Seek({"orders", 2}, ReadFrom::At(Offset(1000))).ok());
  CHECK(PollFor(cluster, *consumer, 11).front() == "2");
}

TEST_CASE("A consumer reads from its own node's replica if there is one, and otherwise from the leader") {
  RecordsCluster cluster(3);
  cluster.StartAll();
  NewTopic topic;
  topic.name = "orders";
  topic.assignments = {{NodeId(1), NodeId(2)}};
  std::optional<bool> created;
  cluster.At(1).node->CreateTopics({topic}, false, absl::Seconds(10),
                                   [&](const absl::StatusOr<Results>& results) { created = results.ok(); });
  REQUIRE(cluster.Await([&] { return created.has_value(); }));
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
  for (int i = 0; i < 20; ++i) REQUIRE(cluster.Send(*producer, {.topic = "orders", .value = absl::StrCat(i)}).ok());
  for (const int at : {1, 2}) {
    INFO(at);
    const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(at);
    REQUIRE(consumer->Assign({{"orders", 0}}, ReadFrom::Beginning()).ok());
    CHECK(PollFor(cluster, *consumer, 20).size() >= 20);
    // A follower that lags behind the leader must not make the consumer skip records.
    REQUIRE(consumer->Assign({{"orders", 0}}, ReadFrom::End()).ok());
    REQUIRE(consumer->Poll(absl::ZeroDuration()).ok());
    cluster.executor().RunFor(absl::Seconds(1));
    REQUIRE(cluster.Send(*producer, {.topic = "orders", .value = "new"}).ok());
    CHECK(PollFor(cluster, *consumer, 1) == std::vector<std::string>{"new"});
  }
  // Node 3 has no replica.
  const std::unique_ptr<Consumer> stranger = cluster.MakeConsumer(3);
  REQUIRE(stranger->Assign({{"orders", 0}}, ReadFrom::Beginning()).ok());
  CHECK(PollFor(cluster, *stranger, 22).size() == 22);
  CHECK(KafkaErrorOf(cluster.Read(*stranger, {"orders", 0}, ReadFrom::At(Offset(1000))).status()) == 1);
  // At the end of the log, a read keeps waiting after its first Fetch request has timed out.
  std::optional<absl::StatusOr<FetchedRecords>> next;
  stranger->Read({"orders", 0}, ReadFrom::End(), {.wait_max = absl::Minutes(1)},
                 [&](absl::StatusOr<FetchedRecords> records) { next = std::move(records); });
  cluster.executor().RunFor(absl::Seconds(10));
  CHECK_FALSE(next.has_value());
  const std::unique_ptr<Producer> far = cluster.MakeProducer(3);
  REQUIRE(cluster.Send(*far, {.topic = "orders", .value = "from afar"}).ok());
  REQUIRE(cluster.Await([&] { return next.has_value(); }));
  REQUIRE(next->ok());
  REQUIRE((*next)->records.size() == 1);
  CHECK((*next)->records[0].value == "from afar");
  CHECK((*next)->records[0].offset == Offset(22));
  // The leader crashes, and the consumer switches to the new leader.
  cluster.Crash(1);
  REQUIRE(cluster.Send(*far, {.topic = "orders", .value = "later"}).ok());
  CHECK(PollFor(cluster, *stranger, 2) == std::vector<std::string>{"from afar", "later"});
}

// Polls until Poll returns an error, and returns that error. Discards any records.
absl::Status PollForError(RecordsCluster& cluster, Consumer& consumer) {
  absl::Status error;
  cluster.Await([&] { return !(error = consumer.Poll(absl::ZeroDuration()).status()).ok(); });
  return error;
}

void SendValues(RecordsCluster& cluster, const TopicPartition& to, const std::vector<std::string>& values) {
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
  for (const std::string& value : values) {
    REQUIRE(cluster.Send(*producer, {.topic = to.topic, .partition = to.partition, .value = value}).ok());
  }
}

TEST_CASE("A re-created topic is read from its beginning, or Poll fails if offset_reset is kError") {
  RecordsCluster cluster;
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 1, 1).ok());
  const OffsetReset reset = GENERATE(OffsetReset::kBeginning, OffsetReset::kEnd, OffsetReset::kError);
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1, {.offset_reset = reset});
  REQUIRE(consumer->Assign({{"orders", 0}}, ReadFrom::Beginning()).ok());
  SendValues(cluster, {"orders", 0}, {"a", "b"});
  CHECK(PollFor(cluster, *consumer, 2).size() == 2);
  REQUIRE(cluster.Delete(1, "orders").ok());
  REQUIRE(cluster.Create(1, "orders", 1, 1).ok());
  SendValues(cluster, {"orders", 0}, {"x", "y", "z"});
  if (reset == OffsetReset::kError) {
    CHECK(KafkaErrorOf(PollForError(cluster, *consumer)) == kafka_errors::kOffsetOutOfRange);
    REQUIRE(consumer->Seek({"orders", 0}, ReadFrom::Beginning()).ok());
  }
  CHECK(PollFor(cluster, *consumer, 3) == std::vector<std::string>{"x", "y", "z"});
}

TEST_CASE("ReadFrom::End() is resolved when Assign or Seek is called, not at the first Poll") {
  RecordsCluster cluster;
  cluster.StartAll();
  SendValues(cluster, {"orders", 0}, {"old"});
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1);
  REQUIRE(consumer->Assign({{"orders", 0}, {"later", 0}}, ReadFrom::End()).ok());
  SendValues(cluster, {"orders", 0}, {"new"});
  SendValues(cluster, {"later", 0}, {"new"});
  CHECK(PollFor(cluster, *consumer, 2) == std::vector<std::string>{"new", "new"});
  SendValues(cluster, {"orders", 0}, {"skipped"});
  REQUIRE(consumer->Seek({"orders", 0}, ReadFrom::End()).ok());
  SendValues(cluster, {"orders", 0}, {"last"});
  CHECK(PollFor(cluster, *consumer, 1) == std::vector<std::string>{"last"});
}

TEST_CASE("A position beyond the end is reset on followers, too") {
  RecordsCluster cluster(3);
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 1, 3).ok());
  SendValues(cluster, {"orders", 0}, {"a"});
  for (const int at : {1, 2, 3}) {
    INFO(at);
    const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(at);
    REQUIRE(consumer->Assign({{"orders", 0}}, ReadFrom::At(Offset(1000))).ok());
    CHECK(PollFor(cluster, *consumer, 1) == std::vector<std::string>{"a"});
  }
}

TEST_CASE("Reading from kNoOffset (no committed offset) triggers an offset reset, not a seek to the end") {
  RecordsCluster cluster;
  cluster.StartAll();
  SendValues(cluster, {"orders", 0}, {"a"});
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1);
  REQUIRE(consumer->Assign({{"orders", 0}}, ReadFrom::At(kNoOffset)).ok());
  CHECK(consumer->Position({"orders", 0}) == std::nullopt);
  CHECK(PollFor(cluster, *consumer, 1) == std::vector<std::string>{"a"});
  CHECK(KafkaErrorOf(cluster.Read(*consumer, {"orders", 0}, ReadFrom::At(kNoOffset)).status()) ==
        kafka_errors::kOffsetOutOfRange);
}

TEST_CASE("A Poll stays within buffer_bytes even with large batches, and serves the partitions round-robin") {
  RecordsCluster cluster;
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 6, 1).ok());
  for (int32_t i = 0; i < 6; ++i)
    SendValues(cluster, {"orders", i}, std::vector<std::string>(3, std::string(1000, 'x')));
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1, {.buffer_bytes = 2500});
  REQUIRE(consumer->Assign(*consumer->ListPartitions("orders"), ReadFrom::At(Offset(0))).ok());
  std::vector<int32_t> order;
  for (int i = 0; i < 20; ++i) {
    const absl::StatusOr<Consumer::Polled> polled = consumer->Poll(absl::ZeroDuration());
    REQUIRE(polled.ok());
    CHECK(polled->size() <= 2);
    for (const auto& [partition, fetched] : *polled) order.push_back(partition.partition);
    cluster.executor().RunFor(absl::Milliseconds(10));
  }
  REQUIRE(order.size() == 18);
  CHECK(std::set<int32_t>(order.begin(), order.begin() + 6).size() == 6);
}

TEST_CASE("Poll reports a missing topic or partition even if another partition always has records") {
  RecordsCluster cluster;
  cluster.StartAll();
  SendValues(cluster, {"orders", 0}, {"a"});
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1);
  const TopicPartition missing = GENERATE(TopicPartition{"nothing", 0}, TopicPartition{"orders", 1});
  REQUIRE(consumer->Assign({{"orders", 0}, missing}, ReadFrom::Beginning()).ok());
  int errors = 0;
  int batches = 0;
  for (int i = 0; i < 20; ++i) {
    const absl::StatusOr<Consumer::Polled> polled = consumer->Poll(absl::ZeroDuration());
    if (!polled.ok()) CHECK(KafkaErrorOf(polled.status()) == kafka_errors::kUnknownTopicOrPartition);
    ++(polled.ok() ? batches : errors);
    SendValues(cluster, {"orders", 0}, {"a"});
    cluster.executor().RunFor(absl::Seconds(1));
  }
  CHECK(errors >= 3);
  CHECK(batches >= 10);
}

TEST_CASE("A paused partition keeps its position and returns no records until it is resumed") {
  RecordsCluster cluster;
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 2, 1).ok());
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1);
  const std::vector<TopicPartition> both = {{"orders", 0}, {"orders", 1}};
  CHECK(*consumer->ListPartitions("orders") == both);
  CHECK(KafkaErrorOf(consumer->ListPartitions("nothing").status()) == kafka_errors::kUnknownTopicOrPartition);
  REQUIRE(consumer->Assign(both, ReadFrom::At(Offset(0))).ok());
  REQUIRE(consumer->Poll(absl::ZeroDuration()).ok());
  SendValues(cluster, both[0], {"prefetched"});
  REQUIRE(consumer->Pause({both[0]}).ok());
  CHECK(ReasonOf(consumer->Pause({{"orders", 2}})) == Reason::kInvalidArgument);
  SendValues(cluster, both[1], {"other"});
  CHECK(PollFor(cluster, *consumer, 1) == std::vector<std::string>{"other"});
  CHECK(consumer->Position(both[0]) == Offset(0));
  CHECK(consumer->Assignment() == both);
  REQUIRE(consumer->Resume({both[0]}).ok());
  CHECK(PollFor(cluster, *consumer, 1) == std::vector<std::string>{"prefetched"});
}

TEST_CASE("Seek and FindOffset find the first record at or after a timestamp") {
  RecordsCluster cluster;
  cluster.StartAll();
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
  const auto time = [](int i) { return absl::FromUnixSeconds(1'577'836'000 + i); };
  for (int i = 0; i < 4; ++i) {
    REQUIRE(cluster.Send(*producer, {.topic = "orders", .value = absl::StrCat(i), .timestamp = time(i)}).ok());
  }
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1);
  REQUIRE(consumer->Assign({{"orders", 0}}, ReadFrom::End()).ok());
  REQUIRE(consumer->Seek({"orders", 0}, ReadFrom::Time(time(2))).ok());
  CHECK(PollFor(cluster, *consumer, 2) == std::vector<std::string>{"2", "3"});
  const auto find = [&](ReadFrom from) {
    std::optional<Offset> found;
    consumer->FindOffset({"orders", 0}, from, [&](absl::StatusOr<Offset> at) { found = at.value_or(kNoOffset); });
    REQUIRE(cluster.Await([&] { return found.has_value(); }));
    return found->value();
  };
  CHECK(find(ReadFrom::Beginning()) == 0);
  CHECK(find(ReadFrom::Time(time(1))) == 1);
  CHECK(find(ReadFrom::End()) == 4);
}

TEST_CASE("A search by timestamp doesn't skip a record that is stored during the search") {
  RecordsCluster cluster(1, 1, 1);
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 1, 1).ok());
  SendValues(cluster, {"orders", 0}, {"old"});
  const int leader = cluster.Partition(1, "orders", 0).value().leader.value();
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(leader);
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(leader == 1 ? 2 : 1);
  const absl::Time start = cluster.clock().WallNow() + absl::Minutes(10);
  // The search begins `lead` tasks before the send. The record thus arrives at each stage of the search in turn.
  for (int lead = -20; lead <= 20; ++lead) {
    INFO(lead);
    const absl::Time time = start + absl::Seconds(lead);
    Stored stored;
    std::optional<Offset> found;
    const auto send = [&] {
      producer->Send({.topic = "orders", .timestamp = time},
                     [&](absl::StatusOr<RecordPosition> result) { stored = std::move(result); });
    };
    if (lead < 0) send();
    for (int i = lead; i < 0; ++i) cluster.executor().RunOne();
    consumer->FindOffset({"orders", 0}, ReadFrom::Time(time),
                         [&](const absl::StatusOr<Offset>& at) { found = at.value_or(kNoOffset); });
    for (int i = 0; i < lead; ++i) cluster.executor().RunOne();
    if (lead >= 0) send();
    REQUIRE(cluster.Await([&] { return stored.has_value() && found.has_value(); }));
    REQUIRE(stored->ok());
    CHECK(found == (*stored)->offset);
  }
}

absl::Status Commit(RecordsCluster& cluster, Consumer& consumer, Positions positions) {
  std::optional<absl::Status> done;
  consumer.Commit(std::move(positions), [&](absl::Status status) { done = std::move(status); });
  REQUIRE(cluster.Await([&] { return done.has_value(); }, absl::Minutes(5)));
  return *done;
}

Positions Committed(RecordsCluster& cluster, Consumer& consumer, std::vector<TopicPartition> partitions) {
  std::optional<absl::StatusOr<Positions>> done;
  consumer.Committed(std::move(partitions), [&](absl::StatusOr<Positions> found) { done = std::move(found); });
  REQUIRE(cluster.Await([&] { return done.has_value(); }, absl::Minutes(5)));
  INFO(done->status());
  REQUIRE(done->ok());
  return **done;
}

TEST_CASE("A group's committed offsets are available to the next consumer on any node") {
  RecordsCluster cluster(3);
  cluster.StartAll();
  REQUIRE(cluster.Create(cluster.AwaitController(), "orders", 2, 3).ok());
  REQUIRE(cluster.Create(1, "bills", 1, 3).ok());
  const TopicPartition first{"orders", 0};
  const TopicPartition second{"orders", 1};
  const TopicPartition bills{"bills", 0};
  for (const std::string group : {"a", "b", "c", "d"}) {  // several groups, to have coordinators on several nodes
    for (const int at : {1, 2, 3}) {
      INFO(group << at);
      const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(at, {.group_id = group});
      const Offset before = at == 1 ? kNoOffset : Offset(at - 1);
      const Positions found = Committed(cluster, *consumer, {second, bills, first});
      CHECK(found == Positions{{second, before}, {bills, at == 1 ? kNoOffset : Offset(7)}, {first, kNoOffset}});
      REQUIRE(Commit(cluster, *consumer, {{second, Offset(at)}, {bills, Offset(7)}}).ok());
    }
  }
  // Node 3 crashes while commits are in flight. The last commit must win, even if node 3 was the group's coordinator.
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1, {.group_id = "a"});
  int done = 0;
  for (int i = 0; i < 50; ++i) {
    consumer->Commit({{first, Offset(i)}}, [&](const absl::Status& status) {
      CHECK(status.ok());
      ++done;
    });
    if (i == 25) cluster.executor().RunFor(absl::Milliseconds(1));
  }
  cluster.Crash(3);
  REQUIRE(cluster.Await([&] { return done == 50; }, absl::Minutes(5)));
  CHECK(Committed(cluster, *consumer, {first}) == Positions{{first, Offset(49)}});
}

TEST_CASE("A failed commit is reported once, and a consumer without a group can't commit") {
  RecordsCluster cluster;
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 1, 1).ok());
  const std::unique_ptr<Consumer> nobody = cluster.MakeConsumer(1);
  CHECK(ReasonOf(Commit(cluster, *nobody, {{{"orders", 0}, Offset(1)}})) == Reason::kInvalidArgument);
  std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1, {.group_id = "g"});
  CHECK(ReasonOf(Commit(cluster, *consumer, {})) == Reason::kInvalidArgument);
  CHECK(KafkaErrorOf(Commit(cluster, *consumer, {{{"orders", 9}, Offset(1)}})) == 3);
  CHECK(KafkaErrorOf(Commit(cluster, *consumer, {{{"nothing", 0}, Offset(1)}})) == 100);
  CHECK(Committed(cluster, *consumer, {{"nothing", 0}}) == Positions{{{"nothing", 0}, kNoOffset}});
  // Destroying the consumer runs the callbacks of the commits in flight.
  int told = 0;
  for (int i = 0; i < 3; ++i) consumer->Commit({{{"orders", 0}, Offset(i)}}, [&](const absl::Status&) { ++told; });
  consumer.reset();
  CHECK(told == 3);
  cluster.executor().RunFor(absl::Minutes(2));
  CHECK(told == 3);
}

TEST_CASE("A commit that is in flight when its consumer is destroyed has an unknown outcome") {
  RecordsCluster cluster;
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 1, 1).ok());
  const TopicPartition orders{"orders", 0};
  absl::Status status;
  std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1, {.group_id = "g"});
  REQUIRE(Commit(cluster, *consumer, {{orders, Offset(1)}}).ok());
  consumer->Commit({{orders, Offset(2)}}, [&](absl::Status result) { status = std::move(result); });
  consumer.reset();
  CHECK(ReasonOf(status) == Reason::kShuttingDown);
  CHECK(OutcomeOf(status) == Outcome::kUnknown);
  cluster.executor().RunFor(absl::Seconds(1));
  consumer = cluster.MakeConsumer(1, {.group_id = "g"});
  CHECK(Committed(cluster, *consumer, {orders}) == Positions{{orders, Offset(2)}});
}

// A callback may hold the last reference to the node, so it must not be left for a thread of the node to destroy.
TEST_CASE("A consumer destroys a callback as soon as the callback has run") {
  RecordsCluster cluster(3);
  REQUIRE(cluster.Start(1).ok());  // one voter of three has no quorum, so every call keeps retrying
  const TopicPartition orders{"orders", 0};
  const auto runs = std::make_shared<int>(0);
  std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1, {.group_id = "g"});
  consumer->Read(orders, ReadFrom::End(), {.wait_max = absl::Seconds(5)},
                 [runs](const absl::StatusOr<FetchedRecords>&) { ++*runs; });
  consumer->FindOffset(orders, ReadFrom::End(), [runs](const absl::StatusOr<Offset>&) { ++*runs; });
  consumer->Commit({{orders, Offset(1)}}, [runs](const absl::Status&) { ++*runs; });
  consumer->Committed({orders}, [runs](const absl::StatusOr<Positions>&) { ++*runs; });
  consumer.reset();
  CHECK(*runs == 4);
  CHECK(runs.use_count() == 1);
}

TEST_CASE("Thousands of queued commits time out together without overflowing the stack") {
  RecordsCluster cluster(3);
  REQUIRE(cluster.Start(1).ok());  // one voter of three has no quorum, and so no coordinator
  constexpr int kCommits = 10'000;
  int failed = 0;
  const std::unique_ptr<Consumer> consumer =
      cluster.MakeConsumer(1, {.group_id = "g", .commit_timeout = absl::Seconds(1)});
  for (int i = 0; i < kCommits; ++i) {
    consumer->Commit({{{"orders", 0}, Offset(i)}}, [&](const absl::Status& status) {
      if (KafkaErrorOf(status) == kafka_errors::kCoordinatorNotAvailable) ++failed;
    });
  }
  CHECK(cluster.Await([&] { return failed == kCommits; }));
}

// ---- Subscribe ----

// A group member that remembers its rebalance callbacks and the values that it has read.
struct Subscriber {
  Subscriber(RecordsCluster& cluster, int at, const ConsumerOptions& options = {.group_id = "g"})
      : consumer(cluster.MakeConsumer(at, options)) {
    const auto note = [this](const char* name) {
      return [this, name](const std::vector<TopicPartition>& partitions) {
        calls.push_back(absl::StrCat(name, " ", partitions.size()));
        if (on_call) on_call(name);
      };
    };
    REQUIRE(consumer->Subscribe({"orders"}, {note("assigned"), note("revoked"), note("lost")}).ok());
  }
  // Polls once, and returns the number of assigned partitions.
  size_t Poll() {
    const absl::StatusOr<Consumer::Polled> polled = consumer->Poll(absl::ZeroDuration());
    if (!polled.ok()) error = polled.status();
    for (const auto& [partition, fetched] : polled.value_or(Consumer::Polled())) {
      for (const ConsumerRecord& record : fetched.records) values.emplace(*record.value);
    }
    return consumer->Assignment().size();
  }

  std::unique_ptr<Consumer> consumer;
  std::function<void(const std::string&)> on_call;
  std::vector<std::string> calls;
  std::multiset<std::string> values;
  absl::Status error;
};

TEST_CASE("Members share a topic, hand partitions over without rereading records, and leave when destroyed") {
  RecordsCluster cluster(3);
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 3, 3).ok());
  const auto send = [&](const std::string& value) {
    for (int32_t i = 0; i < 3; ++i) SendValues(cluster, {"orders", i}, {value});
  };
  send("a");
  Subscriber first(cluster, 1);
  REQUIRE(cluster.Await([&] { return first.Poll() == 3 && first.values.size() == 3; }));
  CHECK(ReasonOf(first.consumer->Assign({{"orders", 0}}, ReadFrom::End())) == Reason::kInvalidArgument);
  Subscriber second(cluster, 2, {.group_id = "g", .commit_last_poll = true});
  const auto poll_both = [&] { return first.Poll() * second.Poll(); };
  REQUIRE(cluster.Await([&] { return poll_both() == 2; }));
  send("b");
  REQUIRE(cluster.Await([&] { return poll_both() == 2 && first.values.size() + second.values.size() >= 6; }));
  CHECK(second.values.count("a") == 0);
  const size_t shared = first.consumer->Assignment().size();
  second.consumer.reset();
  send("c");
  // The second member's session can't expire within ten seconds. Only its LeaveGroup can cause a rebalance that soon.
  REQUIRE(cluster.Await([&] { return first.Poll() == 3 && first.values.count("c") == 3; }, absl::Seconds(10)));
  CHECK(first.values.count("a") == 3);
  CHECK(first.values.count("b") == shared);
  REQUIRE(first.consumer->Unsubscribe().ok());
  CHECK(first.calls == std::vector<std::string>{"assigned 3", "revoked 3", absl::StrCat("assigned ", shared),
                                                absl::StrCat("revoked ", shared), "assigned 3", "revoked 3"});
  CHECK(Committed(cluster, *first.consumer, {{"orders", 0}})[0].second >= Offset(2));
  CHECK(first.error.ok());
}

TEST_CASE("A member can Seek in on_assigned, and can commit in on_revoked for the partition's next owner") {
  RecordsCluster cluster;
  cluster.StartAll();
  SendValues(cluster, {"orders", 0}, {"a", "b", "c"});
  Subscriber first(cluster, 1, {.group_id = "g", .auto_commit = false});
  absl::Status committed = absl::UnknownError("not called");
  first.on_call = [&](const std::string& call) {
    if (call == "assigned") CHECK(first.consumer->Seek({"orders", 0}, ReadFrom::At(Offset(2))).ok());
    if (call == "revoked") first.consumer->Commit({{{"orders", 0}, Offset(1)}}, [&](absl::Status s) { committed = s; });
  };
  REQUIRE(cluster.Await([&] { return first.Poll() == 1 && !first.values.empty(); }));
  CHECK(first.values == std::multiset<std::string>{"c"});
  REQUIRE(first.consumer->Unsubscribe().ok());
  Subscriber second(cluster, 1);
  REQUIRE(cluster.Await([&] { return second.Poll() == 1 && second.values.size() >= 2; }));
  CHECK(second.values == std::multiset<std::string>{"b", "c"});
  CHECK(committed.ok());
}

TEST_CASE("A member that stops polling loses its partitions, can't commit, and joins again with its next Poll") {
  RecordsCluster cluster;
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 2, 1).ok());
  Subscriber slow(cluster, 1, {.group_id = "g", .max_poll_interval = absl::Seconds(8)});
  Subscriber other(cluster, 1);
  const auto poll_both = [&] { return slow.Poll() * other.Poll() == 1; };
  REQUIRE(cluster.Await(poll_both));
  REQUIRE(cluster.Await([&] { return other.Poll() == 2; }));
  CHECK(KafkaErrorOf(Commit(cluster, *slow.consumer, {{{"orders", 0}, Offset(1)}})) == kafka_errors::kUnknownMemberId);
  REQUIRE(cluster.Await(poll_both));
  CHECK(slow.calls == std::vector<std::string>{"assigned 1", "lost 1", "assigned 1"});
}

TEST_CASE("A group picks up a newly created topic, and survives a crash of its coordinator") {
  RecordsCluster cluster(3, 1, 1);
  cluster.StartAll();
  Subscriber member(cluster, 4);
  REQUIRE(cluster.Await([&] { return member.Poll() == 0 && !member.error.ok(); }));
  CHECK(KafkaErrorOf(member.error) == kafka_errors::kUnknownTopicOrPartition);
  REQUIRE(cluster.Create(1, "orders", 2, 3).ok());
  REQUIRE(cluster.Await([&] { return member.Poll() == 2; }));
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(4);
  for (const int id : {1, 2, 3}) {
    cluster.Crash(id);
    const std::string value = absl::StrCat(id);
    REQUIRE(cluster.Send(*producer, {.topic = "orders", .value = value}).ok());
    REQUIRE(cluster.Await([&] { return member.Poll() == 2 && member.values.contains(value); }));
    CHECK(Commit(cluster, *member.consumer, {{{"orders", 0}, Offset(0)}}).ok());
    REQUIRE(cluster.Start(id).ok());
    REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
    cluster.executor().RunFor(absl::Seconds(3));
  }
  CHECK(member.calls == std::vector<std::string>{"assigned 0", "revoked 0", "assigned 2"});
}

TEST_CASE("Subscribe needs a group and topics, and Poll reports a refused join or a callback that throws") {
  RecordsCluster cluster;
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 1, 1).ok());
  CHECK(ReasonOf(cluster.MakeConsumer(1)->Subscribe({"orders"}, {})) == Reason::kInvalidArgument);
  CHECK(ReasonOf(cluster.MakeConsumer(1, {.group_id = "g"})->Subscribe({}, {})) == Reason::kInvalidArgument);
  Subscriber hasty(cluster, 1, {.group_id = "g", .session_timeout = absl::Seconds(4)});
  CHECK(KafkaErrorOf(PollForError(cluster, *hasty.consumer)) == kafka_errors::kInvalidSessionTimeout);
  Subscriber throwing(cluster, 1);
  throwing.on_call = [](const std::string&) { throw std::runtime_error("unwell"); };
  CHECK(ReasonOf(PollForError(cluster, *throwing.consumer)) == Reason::kRefused);
  CHECK(throwing.Poll() == 1);
}

TEST_CASE("The assignors divide partitions as Kafka's do") {
  const std::map<std::string, std::set<std::string>> members = {{"a", {"s", "t"}}, {"b", {"s", "t"}}, {"c", {}}};
  using Partitions = std::vector<TopicPartition>;
  auto range = client::AssignPartitions("range", members, {{"s", 3}, {"t", 3}, {"unwanted", 1}});
  CHECK(range["a"] == Partitions{{"s", 0}, {"s", 1}, {"t", 0}, {"t", 1}});
  CHECK(range["b"] == Partitions{{"s", 2}, {"t", 2}});
  auto round = client::AssignPartitions("roundrobin", members, {{"s", 3}, {"t", 3}, {"unwanted", 1}});
  CHECK(round["a"] == Partitions{{"s", 0}, {"s", 2}, {"t", 1}});
  CHECK(round["b"] == Partitions{{"s", 1}, {"t", 0}, {"t", 2}});
  const std::string bytes = client::EncodeAssignment(round["a"]);
  CHECK(client::DecodeAssignment(bytes) == round["a"]);
  CHECK(client::DecodeAssignment(bytes.substr(0, 15)) == std::nullopt);
}

// ---- Batch contents ----

RawRecords RawOf(std::vector<std::string> batches, Offset from = Offset(0)) {
  RawRecords raw;
  raw.from = from;
  raw.data.high_watermark = 100;
  for (std::string& batch : batches) {
    auto owner = std::make_shared<const std::string>(std::move(batch));
    raw.data.records.push_back({owner, *owner});
  }
  return raw;
}

std::string Batch(int64_t base, int64_t producer, bool transactional, const std::vector<std::string>& values) {
  wire::BatchBuilder builder({.base_offset = base, .producer_id = producer, .transactional = transactional});
  for (const std::string& value : values) builder.Add({.timestamp = 5, .value = value});
  return builder.Build();
}

std::string MarkerAt(int64_t base, int64_t producer, bool commit) {
  std::string marker = wire::EndTransactionMarker(commit, producer, 0, 0, 5);
  wire::SetBaseOffset(base, marker.data());
  return marker;
}

std::vector<std::string> ValuesOf(const FetchedRecords& fetched) {
  std::vector<std::string> values;
  for (const ConsumerRecord& record : fetched.records) values.emplace_back(*record.value);
  return values;
}

TEST_CASE("K-F5: the consumer skips transaction markers, and skips aborted records up to their abort marker") {
  RawRecords raw =
      RawOf({Batch(0, 7, true, {"a", "b"}), Batch(2, 8, true, {"c"}), MarkerAt(3, 7, false), Batch(4, 7, true, {"d"}),
             MarkerAt(5, 8, true), Batch(6, -1, false, {"e"}), MarkerAt(7, 7, true)});
  CHECK(ValuesOf(*DecodeRecords(raw)) == std::vector<std::string>{"a", "b", "c", "d", "e"});
  raw.data.aborted_transactions = {{7, 0}};
  const absl::StatusOr<FetchedRecords> committed = DecodeRecords(raw);
  REQUIRE(committed.ok());
  CHECK(ValuesOf(*committed) == std::vector<std::string>{"c", "d", "e"});
  CHECK(committed->next == Offset(8));
}

TEST_CASE("K-F5: a read that starts at an abort marker returns the producer's next transaction") {
  RawRecords raw = RawOf({MarkerAt(3, 7, false), Batch(4, 7, true, {"d"}), MarkerAt(5, 7, true)}, Offset(3));
  raw.data.aborted_transactions = {{7, 0}};
  CHECK(ValuesOf(*DecodeRecords(raw)) == std::vector<std::string>{"d"});
}

TEST_CASE("A read from the middle of a batch skips the records before the requested offset") {
  const absl::StatusOr<FetchedRecords> read = DecodeRecords(RawOf({Batch(0, -1, false, {"a", "b", "c"})}, Offset(2)));
  REQUIRE(read.ok());
  CHECK(ValuesOf(*read) == std::vector<std::string>{"c"});
  CHECK(read->next == Offset(3));
}

TEST_CASE("A consumer reads the records before a corrupt batch, and then reports the batch") {
  std::string rotten = Batch(1, -1, false, {"b"});
  rotten.back() ^= 1;
  const absl::StatusOr<FetchedRecords> read = DecodeRecords(RawOf({Batch(0, -1, false, {"a"}), rotten}));
  REQUIRE(read.ok());
  CHECK(ValuesOf(*read) == std::vector<std::string>{"a"});
  CHECK(read->next == Offset(1));
  CHECK(ReasonOf(DecodeRecords(RawOf({rotten}, Offset(1))).status()) == Reason::kCorruption);
}

#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)  // sanitizers need terabytes of address space
// Decodes a zstd batch that has `blocks` blocks of 128 KiB, with only 32 MiB of memory left. Call it in a child
// process, because it limits the memory of the whole process.
Reason DecodeWithLittleMemory(int window_bits, int blocks) noexcept {
  std::string frame("\x28\xb5\x2f\xfd\x00", 5);
  frame += static_cast<char>((window_bits - 10) << 3);
  for (int i = 1; i <= blocks; ++i) frame.append(i < blocks ? "\x02\x00\x10x" : "\x03\x00\x10x", 4);
  wire::BatchBuilder builder({.compression = wire::Compression::kZstd});
  builder.Add({.timestamp = 5, .value = "a"});
  std::string bytes = builder.Build().substr(0, wire::kBatchHeaderBytes) + frame;
  wire::BatchHeader header = wire::ReadBatchHeader(bytes.data());
  header.batch_length = static_cast<int32_t>(bytes.size() - wire::kBatchLengthEnd);
  header.crc = wire::CrcOf(header, frame);
  wire::WriteBatchHeader(header, bytes.data());

  rlim_t pages = 0;
  std::ifstream statm("/proc/self/statm");
  statm >> pages;
  const rlim_t limit = pages * static_cast<rlim_t>(::sysconf(_SC_PAGESIZE)) + (32u << 20);
  const rlimit little{limit, limit};
  if (::setrlimit(RLIMIT_AS, &little) != 0) return Reason::kUnspecified;
  // Earlier tests may have left large free blocks in the heap, which the limit doesn't cover.
  std::vector<std::unique_ptr<char[]>> used_up;
  while (char* const block = new (std::nothrow) char[64u << 20]) used_up.emplace_back(block);
  return ReasonOf(DecodeRecords(RawOf({bytes})).status());
}

TEST_CASE("A consumer gets a retriable error if there is no memory to decompress a batch") {
  const auto reason = [](int window_bits, int blocks) {
    const pid_t child = ::fork();
    if (child == 0) ::_exit(static_cast<int>(DecodeWithLittleMemory(window_bits, blocks)));
    int status = 0;
    REQUIRE(::waitpid(child, &status, 0) == child);
    return WIFEXITED(status) ? static_cast<Reason>(WEXITSTATUS(status)) : Reason::kUnspecified;
  };
  CHECK(reason(27, 1) == Reason::kOverloaded);     // the codec's window doesn't fit
  CHECK(reason(17, 8192) == Reason::kOverloaded);  // the output doesn't fit
}
#endif

}  // namespace
}  // namespace quorate::node
