// The in-process clients, on simulated time, while the broker that they use is frozen.
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/server/rpc_replica_channel.h"
#include "node/records_fixture.h"
#include "quorate/status.h"
#include "wire/coordinator_key.h"

namespace quorate::node::frozen_leader {
namespace {

// Replaces a node by a server that takes Kafka's requests, and never responds.
class FrozenBroker {
 public:
  FrozenBroker(NodeCluster& cluster, int id) {
    cluster.Crash(id);
    server_ = cluster.network().MakeRpcServer(cluster.Clients(id));
    server_->Handle(kafka::kKafkaCall, [this](RpcRequest, RpcReply reply) { held_.push_back(std::move(reply)); });
  }

 private:
  std::vector<RpcReply> held_;
  std::unique_ptr<RpcServer> server_;
};

TEST_CASE("M-80: a producer and a consumer leave a frozen broker when its partition has a new leader") {
  RecordsCluster cluster(3, 1, /*brokers_only=*/1);
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 1, 3).ok());
  REQUIRE(cluster.Await([&] { return cluster.Partition(1, "orders", 0).has_value(); }));
  const PartitionInfo before = *cluster.Partition(1, "orders", 0);
  int outsider = 1;
  while (before.HasReplica(NodeId(outsider))) ++outsider;
  Stored repeated, unrepeated;
  std::vector<absl::Status> reads;
  const std::unique_ptr<Producer> idempotent = cluster.MakeProducer(outsider);
  const std::unique_ptr<Producer> plain = cluster.MakeProducer(outsider, {.idempotence = false});
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(outsider);
  REQUIRE(cluster.Send(*idempotent, {.topic = "orders", .value = "first"}).ok());

  const FrozenBroker frozen(cluster, before.leader.value());
  idempotent->Send({.topic = "orders", .value = "second"}, [&](auto result) { repeated = std::move(result); });
  plain->Send({.topic = "orders", .value = "lost"}, [&](auto result) { unrepeated = std::move(result); });
  for (const ReadFrom from : {ReadFrom::Beginning(), ReadFrom::At(Offset(0))}) {
    consumer->Read({"orders", 0}, from, {.wait_max = absl::Seconds(30)},
                   [&](const auto& read) { reads.push_back(read.status()); });
  }
  REQUIRE(cluster.Await([&] { return cluster.Partition(outsider, "orders", 0)->leader != before.leader; }));
  CHECK_FALSE(repeated.has_value());
  cluster.executor().RunFor(absl::Milliseconds(500));
  CHECK((repeated.has_value() && repeated->ok()));
  CHECK(reads == std::vector<absl::Status>(2));
  CHECK_FALSE(unrepeated.has_value());
  REQUIRE(cluster.Await([&] { return unrepeated.has_value(); }, absl::Seconds(1)));
  CHECK(ReasonOf(unrepeated->status()) == Reason::kLeadershipLost);
  CHECK(OutcomeOf(unrepeated->status()) == Outcome::kUnknown);
  CHECK(cluster.ReadAll(*consumer, {"orders", 0}) == std::vector<std::string>{"first", "second"});
}

TEST_CASE("M-80: a commit leaves a frozen coordinator") {
  RecordsCluster cluster(3);
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 1, 3).ok());
  std::vector<absl::Status> commits;
  const auto commit = [&](Consumer& consumer) {
    consumer.Commit({{{"orders", 0}, Offset(0)}}, [&](const absl::Status& status) { commits.push_back(status); });
  };
  const auto coordinator_at = [&](int id) {
    const int32_t count = cluster.Image(id)->FindTopic("__consumer_offsets")->partition_count;
    return cluster.Partition(id, "__consumer_offsets", wire::CoordinatorPartition("billing", count))->leader.value();
  };
  std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1, {.group_id = "billing"});
  commit(*consumer);
  REQUIRE(cluster.Await([&] { return commits.size() == 1; }));
  const int first = coordinator_at(1);
  consumer = cluster.MakeConsumer(Other(first), {.group_id = "billing"});

  const FrozenBroker frozen(cluster, first);
  commit(*consumer);
  REQUIRE(cluster.Await([&] { return coordinator_at(Other(first)) != first; }));
  cluster.executor().RunFor(absl::Milliseconds(1500));
  CHECK(commits == std::vector<absl::Status>(2));
}

TEST_CASE("M-80: a broker's verification leaves a frozen coordinator, and a marker a frozen leader") {
  const bool freezes_coordinator = GENERATE(true, false);
  CAPTURE(freezes_coordinator);
  RecordsCluster cluster(3);
  cluster.Configure([](NodeOptions& options) { options.broker.transaction_log_partitions = 1; });
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 3, 3).ok());
  const auto complete = [&](auto call) {
    std::optional<absl::Status> result;
    call([&](absl::Status status) { result = std::move(status); });
    REQUIRE(cluster.Await([&] { return result.has_value(); }));
    REQUIRE(*result == absl::OkStatus());
  };
  std::unique_ptr<Producer> producer = cluster.MakeProducer(1, {.transactional_id = "t"});
  complete([&](auto done) { producer->BeginTransaction(done); });
  const int coordinator = cluster.Partition(1, "__transaction_state", 0)->leader.value();
  const int32_t index = cluster.Partition(1, "orders", 0)->leader.value() == coordinator ? 1 : 0;
  const int leader = cluster.Partition(1, "orders", index)->leader.value();
  const int third = 6 - leader - coordinator;
  producer = cluster.MakeProducer(third, {.transactional_id = "t"});
  complete([&](auto done) { producer->BeginTransaction(done); });
  const ProducerRecord record{.topic = "orders", .partition = index, .value = "v"};
  if (!freezes_coordinator) REQUIRE(cluster.Send(*producer, record).ok());
  cluster.executor().RunFor(absl::Milliseconds(500));  // the first probes show that the peers are near

  const NodeId victim(freezes_coordinator ? coordinator : leader);
  const FrozenBroker frozen(cluster, victim.value());
  const Instant began = cluster.clock().Now();
  if (!freezes_coordinator) {
    complete([&](auto done) { producer->AbortTransaction(done); });
    complete([&](auto done) { producer->BeginTransaction(done); });
  }
  Stored stored;
  producer->Send(record, [&](auto result) { stored = std::move(result); });
  REQUIRE(cluster.Await([&] { return stored.has_value(); }));
  CHECK(stored->ok());
  CHECK(cluster.clock().Now() - began < absl::Seconds(2));  // the shorter of the two requests' timeouts
}

}  // namespace
}  // namespace quorate::node::frozen_leader
