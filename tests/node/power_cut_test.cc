// Tests recovery after all nodes lose power at once. In some tests, a node stays down.
#include <string>

#include "node/node_cluster.h"
#include "quorate/data_plane.h"
#include "support/catch.h"

namespace quorate::node {
namespace {

constexpr int32_t kOrdersPartitions = 6;

int LeaderlessAt(NodeCluster& cluster, int at) {
  int found = 0;
  for (int32_t index = 0; index < kOrdersPartitions; ++index) {
    const auto partition = cluster.Partition(at, "orders", index);
    if (!partition.has_value() || partition->leader == kNoNode) ++found;
  }
  return found;
}

TEST_CASE("F-B06: three nodes lose their power, two come back, and every partition has a leader") {
  for (int gone : {1, 2, 3}) {
    INFO(gone);
    NodeCluster cluster(3, 0, static_cast<uint64_t>(gone));
    cluster.StartAll();
    REQUIRE(cluster.Create(cluster.AwaitController(), "orders", kOrdersPartitions, 3).ok());
    for (int id : {1, 2, 3}) {
      REQUIRE(cluster.Await([&] { return LeaderlessAt(cluster, id) == 0; }));
    }
    for (int id : {1, 2, 3}) cluster.Crash(id);
    for (int id : {1, 2, 3}) {
      if (id != gone) REQUIRE(cluster.Start(id).ok());
    }
    const int at = gone % 3 + 1;
    CHECK(cluster.Await([&] {
      return LeaderlessAt(cluster, at) == 0 && cluster.Image(at)->partition_count() > 0 &&
             cluster.Partition(at, "orders", 0)->leader != NodeId(gone);
    }));
    // The ISR holds the two running brokers until the third broker restarts.
    CHECK(cluster.Await([&] { return cluster.Partition(at, "orders", 0)->isr.size() == 2; }));
    REQUIRE(cluster.Start(gone).ok());
    CHECK(cluster.Await([&] { return cluster.Partition(at, "orders", 0)->isr.size() == 3; }));
  }
}

TEST_CASE("After a power cut, every partition has a leader within a second of the last node's restart") {
  for (const absl::Duration apart : {absl::Milliseconds(1), absl::Milliseconds(700), absl::Seconds(4)}) {
    INFO(absl::FormatDuration(apart));
    NodeCluster cluster(3);
    cluster.StartAll();
    REQUIRE(cluster.Create(cluster.AwaitController(), "orders", kOrdersPartitions, 3).ok());
    for (int id : {1, 2, 3}) REQUIRE(cluster.Await([&] { return LeaderlessAt(cluster, id) == 0; }));
    const Epoch before = cluster.Image(1)->provenance().epoch;
    for (int id : {1, 2, 3}) cluster.Crash(id);
    for (int id : {1, 2, 3}) {
      if (id != 1) cluster.executor().RunFor(apart);
      REQUIRE(cluster.Start(id).ok());
    }
    const Instant up = cluster.clock().Now();
    REQUIRE(cluster.Await([&] {
      return cluster.AllBrokersRunning() && cluster.Image(1)->provenance().epoch > before &&
             LeaderlessAt(cluster, 1) == 0 && cluster.Partition(1, "orders", 0)->isr.size() == 3;
    }));
    CHECK(cluster.clock().Now() - up < absl::Seconds(1));
  }
}

TEST_CASE("F-B03: after a power loss, a node that restarts with an empty disk leads none of its partitions") {
  NodeCluster cluster(3, 2);
  cluster.StartAll();
  // Each partition has a replica on all five nodes. Nodes 4 and 5 aren't controllers.
  const int controller = cluster.AwaitController();
  REQUIRE(cluster.Create(controller, "orders", kOrdersPartitions, 5).ok());
  for (int id : {1, 2, 3, 4, 5}) cluster.Crash(id);
  cluster.ReplaceDisk(4);
  for (int id : {1, 2, 3, 4}) REQUIRE(cluster.Start(id).ok());
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  for (int32_t index = 0; index < kOrdersPartitions; ++index) {
    CHECK(cluster.Partition(1, "orders", index)->leader != kNoNode);
    CHECK(cluster.Partition(1, "orders", index)->leader != NodeId(4));
  }
}

TEST_CASE("A crashed broker needn't wait for its former session, even if it can't prove what it holds") {
  struct IdlePlane final : DataPlane {
    void OnAcquired(const ShardPtr& /*shard*/) override {}
    void OnHandOver(const ShardPtr& /*shard*/, Task release) override { std::move(release)(); }
    void OnLost(const ShardPtr& /*shard*/) override {}
  } plane;
  const int nodes = GENERATE(1, 3);
  const bool has_records = GENERATE(true, false);
  NodeCluster cluster(nodes);
  for (int id = 1; !has_records && id <= nodes; ++id) cluster.At(id).data_plane = &plane;
  cluster.Configure([&](NodeOptions& options) {
    options.broker.flush = DataFlush::kNone;
    options.hosts_kafka_topics = has_records;
  });
  cluster.StartAll();
  for (int id = 1; id <= nodes; ++id) cluster.Crash(id);
  const Instant crashed = cluster.clock().Now();
  cluster.StartAll();
  CHECK(cluster.clock().Now() - crashed < cluster.At(1).options.broker_session_timeout / 2);
}

}  // namespace
}  // namespace quorate::node
