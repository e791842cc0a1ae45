// After a rolling restart, each node must again lead the partitions that it led before.
#include <string>

#include "node/node_cluster.h"
#include "support/catch.h"

namespace quorate::node {
namespace {

constexpr int32_t kRestartPartitions = 6;

int LedByPreferred(NodeCluster& cluster, int at) {
  int found = 0;
  for (int32_t index = 0; index < kRestartPartitions; ++index) {
    const auto partition = cluster.Partition(at, "orders", index);
    if (partition.has_value() && partition->leader == partition->replicas.front()) ++found;
  }
  return found;
}

bool AllInSync(NodeCluster& cluster, int at) {
  for (int32_t index = 0; index < kRestartPartitions; ++index) {
    const auto partition = cluster.Partition(at, "orders", index);
    if (!partition.has_value() || partition->isr.size() != 3) return false;
  }
  return true;
}

void RestartAll(NodeCluster& cluster) {
  cluster.StartAll();
  REQUIRE(cluster.Create(cluster.AwaitController(), "orders", kRestartPartitions, 3).ok());
  REQUIRE(cluster.Await([&] { return LedByPreferred(cluster, 1) == kRestartPartitions; }));
  for (int id : {1, 2, 3}) {
    REQUIRE(cluster.ControlledShutdown(id, absl::Seconds(10)).ok());
    cluster.Crash(id);
    REQUIRE(cluster.Start(id).ok());
    REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning() && AllInSync(cluster, id); }));
  }
}

TEST_CASE("After a rolling restart leadership returns to the preferred leaders automatically") {
  NodeCluster cluster(3);
  cluster.Configure([](NodeOptions& options) { options.properties["leader.imbalance.check.interval.seconds"] = "5"; });
  RestartAll(cluster);
  CHECK(cluster.Await([&] { return LedByPreferred(cluster, 1) == kRestartPartitions; }));
  // Moving the leaders back must not remove any replica from an ISR.
  CHECK(AllInSync(cluster, 1));
}

TEST_CASE("Preferred leaders don't return after a rolling restart if leader rebalancing is off") {
  NodeCluster cluster(3);
  cluster.Configure([](NodeOptions& options) {
    options.properties["leader.imbalance.check.interval.seconds"] = "5";
    options.properties["auto.leader.rebalance.enable"] = "false";
  });
  RestartAll(cluster);
  const int before = LedByPreferred(cluster, 1);
  CHECK(before < kRestartPartitions);
  cluster.executor().RunFor(absl::Minutes(1));
  CHECK(LedByPreferred(cluster, 1) == before);
}

TEST_CASE("The last node gives its hand-over up two seconds after the quorum has lost its leader") {
  NodeCluster cluster(3);
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "t", 3, 3).ok());
  const int last = Other(cluster.AwaitController());
  for (const int id : {Other(last), Other(Other(last))}) cluster.Crash(id);
  REQUIRE(cluster.Await([&] { return cluster.At(last).node->status().leadership.leader == kNoNode; }));
  const Instant lost = cluster.clock().Now();
  CHECK(ReasonOf(cluster.ControlledShutdown(last, absl::Seconds(3))) == Reason::kNoLeader);
  CHECK(cluster.clock().Now() - lost >= absl::Seconds(2));
}

}  // namespace
}  // namespace quorate::node
