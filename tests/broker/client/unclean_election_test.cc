// Tests that a Consumer skips no record when an unclean election reuses offsets that it has read (KIP-320).
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/records_fixture.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::node {
namespace {

using Values = std::vector<std::string>;

Values Numbered(absl::string_view prefix, int count) {
  Values values;
  for (int i = 0; i < count; ++i) values.push_back(absl::StrCat(prefix, i));
  return values;
}

// Brokers 2 and 3 store `orders`. Both have the offsets below 10, and only broker 2 those up to 20. Broker 3 is down.
class DivergingCluster : public RecordsCluster {
 public:
  DivergingCluster() : RecordsCluster(1, 1, 2) {
    Configure([](NodeOptions& options) {
      options.broker.offsets_topic_partitions = 1;
      options.broker.transaction_log_partitions = 1;
    });
    StartAll();
    const NewTopic topic{.name = "orders",
                         .assignments = {{NodeId(2), NodeId(3)}},
                         .configs = {{"unclean.leader.election.enable", "true"}}};
    REQUIRE(Ask<absl::StatusOr<Results>>([&](auto done) {
              At(1).node->CreateTopics({topic}, false, absl::Seconds(10), done);
            }).ok());
    Write(Numbered("kept", 10));
    Crash(3);
    Write(Numbered("lost", 10));
  }

  template <typename Result, typename Call>
  Result Ask(Call call) {
    std::optional<Result> result;
    call([&](Result value) { result = std::move(value); });
    REQUIRE(Await([&] { return result.has_value(); }, absl::Minutes(5)));
    return *std::move(result);
  }
  void Write(const Values& values) {
    const std::unique_ptr<Producer> producer = MakeProducer(1);
    for (const std::string& value : values) REQUIRE(Send(*producer, {.topic = "orders", .value = value}).ok());
  }
  // Lets the broker that is down lead in place of `leader`.
  void Replace(int leader, const Values& values) {
    const int next = 5 - leader;
    Crash(leader);
    REQUIRE(Start(next).ok());
    REQUIRE(Await([&] { return Partition(1, "orders", 0)->leader == NodeId(next); }, absl::Minutes(5)));
    Write(values);
  }
  // Returns early if the records stop coming.
  Values PollValues(Consumer& consumer, size_t count) {
    Values values;
    Await(
        [&] {
          if (values.size() >= count) return true;
          for (const auto& [partition, fetched] : consumer.Poll(absl::ZeroDuration()).value_or(Consumer::Polled())) {
            for (const ConsumerRecord& record : fetched.records) values.emplace_back(*record.value);
          }
          return false;
        },
        absl::Minutes(2));
    return values;
  }
  Values ReadValues(Consumer& consumer, ReadFrom from) {
    Values values;
    for (int reads = 0; reads < 3; ++reads) {
      const FetchedRecords read = Read(consumer, orders, from).value();
      for (const ConsumerRecord& record : read.records) values.emplace_back(*record.value);
      from = ReadFrom::At(read.next);
    }
    return values;
  }

  const TopicPartition orders{"orders", 0};
};

TEST_CASE("Poll goes back to the first offset that an unclean election has replaced", "[unclean]") {
  DivergingCluster cluster;
  const auto consumer = cluster.MakeConsumer(1, {.offset_reset = GENERATE(OffsetReset::kBeginning, OffsetReset::kEnd)});
  if (GENERATE(true, false)) {
    REQUIRE(consumer->Assign({cluster.orders}, ReadFrom::Beginning()).ok());
    REQUIRE(cluster.PollValues(*consumer, 20).size() == 20);
  } else {
    REQUIRE(consumer->Assign({cluster.orders}, ReadFrom::End()).ok());
    REQUIRE(cluster.Await([&] { return consumer->Position(cluster.orders) == Offset(20); }));
  }
  const Values fresh = Numbered("new", GENERATE(5, 20));  // the new log ends below or above the position
  cluster.Replace(2, fresh);
  CHECK(cluster.PollValues(*consumer, fresh.size()) == fresh);
}

TEST_CASE("With OffsetReset::kError, Poll reports the replaced offsets until Seek", "[unclean]") {
  DivergingCluster cluster;
  const auto consumer = cluster.MakeConsumer(1, {.offset_reset = OffsetReset::kError});
  REQUIRE(consumer->Assign({cluster.orders}, ReadFrom::Beginning()).ok());
  REQUIRE(cluster.PollValues(*consumer, 20).size() == 20);
  cluster.Replace(2, Numbered("new", 20));
  for (int repeat = 0; repeat < 2; ++repeat) {
    absl::Status failed;
    REQUIRE(cluster.Await([&] {
      failed.Update(consumer->Poll(absl::ZeroDuration()).status());
      return !failed.ok();
    }));
    CHECK(KafkaErrorOf(failed) == kafka_errors::kOffsetOutOfRange);
    CHECK_THAT(failed.ToString(), matchers::Contains("from offset 10 on were replaced"));
  }
  REQUIRE(consumer->Seek(cluster.orders, ReadFrom::At(Offset(10))).ok());
  CHECK(cluster.PollValues(*consumer, 20) == Numbered("new", 20));
}

TEST_CASE("Read goes back too, from an offset that it has returned or whose epoch is named", "[unclean]") {
  DivergingCluster cluster;
  const auto consumer = cluster.MakeConsumer(1);
  const FetchedRecords before = cluster.Read(*consumer, cluster.orders, ReadFrom::Beginning()).value();
  REQUIRE(before.next == Offset(20));
  const Values fresh = Numbered("new", 20);
  cluster.Replace(2, fresh);
  CHECK(cluster.ReadValues(*consumer, ReadFrom::At(before.next)) == fresh);
  CHECK(cluster.ReadValues(*cluster.MakeConsumer(3), ReadFrom::At(before.next, before.leader_epoch)) == fresh);
  CHECK(cluster.ReadValues(*consumer, ReadFrom::At(Offset(20))).size() == 10);  // now an offset of the new log
}

TEST_CASE("A consumer gets the records that a second unclean election brings back", "[unclean]") {
  DivergingCluster cluster;
  cluster.Replace(2, Numbered("new", 5));
  const auto consumer = cluster.MakeConsumer(1);
  REQUIRE(consumer->Assign({cluster.orders}, ReadFrom::Beginning()).ok());
  REQUIRE(cluster.PollValues(*consumer, 15).size() == 15);
  cluster.Replace(3, {});
  CHECK(cluster.PollValues(*consumer, 10) == Numbered("lost", 10));
}

TEST_CASE("Each kind of commit carries its leader epoch to the partition's next reader", "[unclean]") {
  DivergingCluster cluster;
  std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1, {.group_id = "g", .auto_commit = false});
  const Positions end = {{cluster.orders, Offset(20)}};
  const Values fresh = Numbered("new", 20);
  // Commits come after the election, so that only their epoch can save the next reader.
  const auto read_and_diverge = [&] {
    REQUIRE(consumer->Subscribe({"orders"}, {}).ok());
    REQUIRE(cluster.PollValues(*consumer, 20).size() == 20);
    cluster.Replace(2, fresh);
  };
  SECTION("Commit") {
    read_and_diverge();
    REQUIRE(cluster.Ask<absl::Status>([&](auto done) { consumer->Commit(end, done); }) == absl::OkStatus());
  }
  SECTION("auto_commit") {
    consumer = cluster.MakeConsumer(1, {.group_id = "g", .commit_last_poll = true});
    read_and_diverge();
  }
  SECTION("a transaction") {
    read_and_diverge();
    const auto producer = cluster.MakeProducer(1, {.transactional_id = "t"});
    REQUIRE(cluster.Ask<absl::Status>([&](auto done) { producer->BeginTransaction(done); }) == absl::OkStatus());
    const TransactionOffsets offsets{"g", end, consumer->CurrentMembership()};
    REQUIRE(cluster.Ask<absl::Status>([&](auto done) { producer->CommitTransaction(offsets, done); }) ==
            absl::OkStatus());
  }
  consumer.reset();
  cluster.executor().RunFor(absl::Seconds(5));

  const auto assigned = cluster.MakeConsumer(1, {.group_id = "g"});
  const auto committed =
      cluster.Ask<absl::StatusOr<Positions>>([&](auto done) { assigned->Committed({cluster.orders}, done); });
  REQUIRE(assigned->Assign({cluster.orders}, ReadFrom::At(committed.value().at(0).second)).ok());
  CHECK(cluster.PollValues(*assigned, 20) == fresh);
  const auto member = cluster.MakeConsumer(3, {.group_id = "g"});
  REQUIRE(member->Subscribe({"orders"}, {}).ok());
  CHECK(cluster.PollValues(*member, 20) == fresh);
}

}  // namespace
}  // namespace quorate::node
