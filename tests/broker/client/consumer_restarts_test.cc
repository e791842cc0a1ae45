// Tests a group of in-process consumers while their brokers stop.
#include <map>
#include <memory>
#include <vector>

#include "broker/client/group_cluster.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::node {
namespace {

// Three brokers, each with a consumer that reads two of six partitions.
struct ThreeConsumers {
  ThreeConsumers() {
    for (const int id : {1, 2, 3}) consumers[id] = cluster.Subscribe(id);
    REQUIRE(cluster.Await([&] { return EachReads({1, 2, 3}, 2); }));
    REQUIRE(cluster.Await([&] { return cluster.Partition(1, "__consumer_offsets", 0)->isr.size() == 3; }));
  }

  bool EachReads(const std::vector<int>& ids, size_t partitions) {
    bool all = true;
    for (const int id : ids) {
      REQUIRE(consumers[id]->Poll(absl::ZeroDuration()).ok());
      all = all && consumers[id]->Assignment().size() == partitions;
    }
    return all;
  }
  int Coordinator() { return cluster.Partition(1, "__consumer_offsets", 0)->leader.value(); }
  bool IsFenced(int at, int id) { return cluster.Image(at)->FindBroker(NodeId(id))->fenced; }
  // The two other consumers must take over within the target: a heartbeat interval and a second.
  void RequireTakeOver(int from) {
    const std::vector<int> others = {Other(from), Other(Other(from))};
    REQUIRE(cluster.Await([&] { return EachReads(others, 3) || IsFenced(others[0], from); }));
    REQUIRE(
        cluster.Await([&] { return EachReads(others, 3); }, ConsumerOptions().heartbeat_interval + absl::Seconds(1)));
  }

  GroupCluster cluster{3, 6};
  std::map<int, std::unique_ptr<Consumer>> consumers;
};

TEST_CASE("A group goes on without the consumer of a broker that is fenced", "[restarts]") {
  ThreeConsumers group;
  const int victim = GENERATE(true, false) ? group.Coordinator() : Other(group.Coordinator());
  SECTION("after a crash") { group.cluster.Crash(victim); }
  SECTION("after the consumer has left, which no record says") {
    group.consumers[victim].reset();
    group.cluster.executor().RunFor(absl::Milliseconds(10));
    REQUIRE(group.cluster.ControlledShutdown(victim, absl::Seconds(30)).ok());
    group.cluster.Crash(victim);
  }
  group.RequireTakeOver(victim);
}

TEST_CASE("The consumer of a broker that was cut off can't commit, and joins again", "[restarts]") {
  ThreeConsumers group;
  const int victim = Other(group.Coordinator());
  const int32_t partition = group.consumers[victim]->Assignment().at(0).partition;
  group.cluster.Isolate(victim, true);
  group.RequireTakeOver(victim);
  group.cluster.Isolate(victim, false);
  CHECK(KafkaErrorOf(group.cluster.Commit(*group.consumers[victim], partition, 7)) == kafka_errors::kUnknownMemberId);
  CHECK(group.cluster.Await([&] { return group.EachReads({1, 2, 3}, 2); }));
}

TEST_CASE("A sole broker's new consumer doesn't wait for the session of its predecessor", "[restarts]") {
  GroupCluster cluster(1, 1);
  cluster.Fill(0, 1);
  const std::unique_ptr<Consumer> former = cluster.Subscribe(1);
  cluster.PollRecords(*former);
  cluster.Crash(1);
  REQUIRE(cluster.Start(1).ok());
  const Instant began = cluster.clock().Now();
  cluster.PollRecords(*cluster.Subscribe(1));
  CHECK(cluster.clock().Now() - began < absl::Seconds(10));
}

TEST_CASE("Before its broker hands over, a consumer commits all but its last Poll, and leaves", "[restarts]") {
  ThreeConsumers group;
  const int victim = GENERATE(true, false) ? group.Coordinator() : Other(group.Coordinator());
  Consumer& consumer = *group.consumers[victim];
  const int32_t partition = consumer.Assignment().at(0).partition;
  group.cluster.Fill(partition, 1000);
  group.cluster.PollRecords(consumer);
  const Offset last = group.cluster.PollRecords(consumer).at(0).second.records.at(0).offset;
  REQUIRE(group.cluster.ControlledShutdown(victim, absl::Seconds(30)).ok());
  CHECK(ReasonOf(consumer.Poll(absl::ZeroDuration()).status()) == Reason::kShuttingDown);
  CHECK(group.cluster.Committed(Other(victim), partition) == last.value());
  group.RequireTakeOver(victim);
  CHECK(KafkaErrorOf(group.cluster.Commit(consumer, partition, 1000)) == kafka_errors::kUnknownMemberId);
}

}  // namespace
}  // namespace quorate::node
