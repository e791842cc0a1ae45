// Tests the in-process Producer's transactions. The producer runs on each node in turn, so the tests cover both local
// and remote coordinators.
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/records_fixture.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::node {
namespace {

class TransactionsCluster : public RecordsCluster {
 public:
  explicit TransactionsCluster(int nodes) : RecordsCluster(nodes) {
    Configure([](NodeOptions& options) {
      options.broker.offsets_topic_partitions = 1;
      options.broker.transaction_log_partitions = 1;
    });
    StartAll();
    REQUIRE(Create(1, "out", 1, static_cast<int16_t>(nodes)).ok());
  }

  template <typename Result, typename Call>
  Result Wait(Call call) {
    std::optional<Result> result;
    call([&](Result value) { result = std::move(value); });
    REQUIRE(Await([&] { return result.has_value(); }, absl::Minutes(5)));
    return *result;
  }
  absl::Status Begin(Producer& producer) {
    return Wait<absl::Status>([&](auto done) { producer.BeginTransaction(done); });
  }
  void BeginWith(Producer& producer, const char* value) {
    REQUIRE(Begin(producer) == absl::OkStatus());
    producer.Send({.topic = "out", .value = value}, nullptr);
  }
  absl::Status Commit(Producer& producer, int64_t offset) {
    return Wait<absl::Status>([&](auto done) {
      producer.CommitTransaction({"group", {{{"out", 0}, Offset(offset)}}}, done);
    });
  }
};

TEST_CASE("A Producer commits records with offsets, aborts, and is fenced by its successor") {
  TransactionsCluster cluster(3);
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1, {.group_id = "group"});
  std::unique_ptr<Producer> zombie;
  for (int node = 1; node <= 3; ++node) {
    std::unique_ptr<Producer> producer = cluster.MakeProducer(node, {.transactional_id = "t"});
    CHECK(ReasonOf(cluster.Send(*producer, {.topic = "out"}).status()) == Reason::kRefused);
    cluster.BeginWith(*producer, "aborted");
    if (zombie != nullptr) {
      CHECK(KafkaErrorOf(cluster.Commit(*zombie, 99)) == kafka_errors::kProducerFenced);
      CHECK(KafkaErrorOf(cluster.Begin(*zombie)) == kafka_errors::kProducerFenced);
    }
    CHECK(cluster.Wait<absl::Status>([&](auto done) { producer->AbortTransaction(done); }) == absl::OkStatus());

    cluster.BeginWith(*producer, "beside a failed record");
    producer->Send({.topic = "out", .partition = 7}, nullptr);
    const absl::Status failed = cluster.Commit(*producer, 99);
    CHECK(KafkaErrorOf(failed) == kafka_errors::kUnknownTopicOrPartition);
    CHECK(OutcomeOf(failed) == Outcome::kNotApplied);

    cluster.BeginWith(*producer, "committed");
    CHECK(cluster.Commit(*producer, node) == absl::OkStatus());
    const auto committed = cluster.Wait<absl::StatusOr<Positions>>([&](auto done) {
      consumer->Committed({{"out", 0}}, done);
    });
    CHECK(committed.value().at(0).second == Offset(node));
    if (node < 3) cluster.BeginWith(*producer, "fenced");
    zombie = std::move(producer);
  }
  // Wait a second, so that the followers learn the high watermark.
  CHECK(cluster.Await([] { return false; }, absl::Seconds(1)) == false);
  CHECK(cluster.ReadAll(*consumer, {"out", 0}) == std::vector<std::string>(3, "committed"));
}

TEST_CASE("A transaction is aborted if its consumer's group has rebalanced") {
  TransactionsCluster cluster(1);
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1, {.group_id = "group", .auto_commit = false});
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1, {.transactional_id = "t"});
  const auto join = [&] {
    REQUIRE(consumer->Subscribe({"out"}, {}).ok());
    REQUIRE(
        cluster.Await([&] { return consumer->Poll(absl::ZeroDuration()).ok() && !consumer->Assignment().empty(); }));
    return consumer->CurrentMembership();
  };
  const auto commit_as = [&](const GroupMembership& member, const char* value) {
    cluster.BeginWith(*producer, value);
    return cluster.Wait<absl::Status>([&](auto done) {
      producer->CommitTransaction({"group", {{{"out", 0}, Offset(1)}}, member}, done);
    });
  };
  const GroupMembership former = join();
  const GroupMembership current = join();
  const absl::Status refused = commit_as(former, "of a former member");
  CHECK(KafkaErrorOf(refused) == kafka_errors::kUnknownMemberId);
  CHECK(OutcomeOf(refused) == Outcome::kNotApplied);
  CHECK(commit_as(current, "committed") == absl::OkStatus());
  CHECK(cluster.ReadAll(*cluster.MakeConsumer(1), {"out", 0}) == std::vector<std::string>{"committed"});
}

TEST_CASE("A Producer goes on after its transaction has timed out") {
  TransactionsCluster cluster(1);
  const std::unique_ptr<Producer> producer =
      cluster.MakeProducer(1, {.transactional_id = "t", .transaction_timeout = absl::Seconds(1)});
  cluster.BeginWith(*producer, "late");
  CHECK_FALSE(cluster.Await([] { return false; }, absl::Seconds(2)));
  CHECK_FALSE(cluster.Commit(*producer, 1).ok());
  cluster.BeginWith(*producer, "in time");
  CHECK(cluster.Commit(*producer, 1) == absl::OkStatus());
}

TEST_CASE("Transactions require a transactional id") {
  TransactionsCluster cluster(1);
  CHECK(ReasonOf(cluster.Begin(*cluster.MakeProducer(1))) == Reason::kRefused);
}

}  // namespace
}  // namespace quorate::node
