// Tests adding replicas to a partition. As brokers register, the controller automatically adds replicas to the
// partitions of __consumer_offsets.
#include "controller/cluster.h"
#include "controller/partition_change.h"
#include "controller/topics.h"

namespace quorate::controller {
namespace {

void TickWhileDue(Cluster& c) {
  for (int ticks = 0; c.controller().NextDeadline() <= c.now(); ++ticks) {
    REQUIRE(ticks < 10);
    REQUIRE(c.Take(c.controller().Tick(c.ctx())).ok());
  }
}

void GrowIsrTo(Cluster& c, const PartitionId& id, const ReplicaList& isr) {
  const PartitionInfo now = c.At(id);
  AlterPartitionRequest::Partition asked{
      id, now.leader_epoch, {}, LeaderRecoveryState::kRecovered, now.partition_epoch};
  for (const NodeId member : isr) asked.new_isr.push_back({member});
  REQUIRE(c.Take(c.controller().AlterPartition({now.leader, c.Beat(now.leader.value()).epoch, {asked}}, c.ctx()))
              ->partitions.at(0)
              .status.ok());
}

TEST_CASE("the offsets topic gains replicas as brokers join, up to the configured number") {
  Cluster c;
  c.Start({1});
  const PartitionId offsets = c.CreateOn("__consumer_offsets", {1});
  const PartitionId other = c.CreateOn("other", {1});
  c.Start({2});
  TickWhileDue(c);
  CHECK(c.At(offsets).adding_replicas == Nodes({2}));
  CHECK(c.At(offsets).isr == Nodes({1}));
  c.Start({3, 4});
  c.Elect();
  TickWhileDue(c);
  CHECK(c.At(offsets).replicas == Nodes({1, 2, 3}));
  GrowIsrTo(c, offsets, Nodes({1, 2}));
  CHECK(c.At(offsets).adding_replicas == Nodes({2, 3}));
  GrowIsrTo(c, offsets, Nodes({1, 2, 3}));
  CHECK(c.At(offsets).adding_replicas.empty());
  CHECK(c.At(other).replicas == Nodes({1}));
}

TEST_CASE("__transaction_state gets replicas up to its own configured replication factor") {
  ControllerConfig config = TestConfig();
  config.transactions_replication_factor = 2;
  Cluster c(config);
  c.Start({1});
  const PartitionId transactions = c.CreateOn("__transaction_state", {1});
  c.Start({2, 3});
  TickWhileDue(c);
  CHECK(c.At(transactions).replicas.size() == 2);
}

TEST_CASE("the offsets topic gains no replicas if it already has the configured number") {
  ControllerConfig config = TestConfig();
  config.offsets_replication_factor = 1;
  Cluster c(config);
  c.Start({1, 2});
  const PartitionId offsets = c.CreateOn("__consumer_offsets", {1});
  TickWhileDue(c);
  CHECK(c.At(offsets).replicas == Nodes({1}));
}

TEST_CASE("a reassignment drops the old replica when the new one is in sync") {
  Cluster c;
  c.Start({1, 2, 3});
  const PartitionId id = c.CreateOn("t", {1, 2});
  c.Commit({BeginReassignment(id, c.At(id), Nodes({1, 3}))});
  CHECK(c.At(id).replicas == Nodes({1, 3, 2}));
  CHECK(c.At(id).removing_replicas == Nodes({2}));
  GrowIsrTo(c, id, Nodes({1, 2, 3}));
  CHECK(c.At(id).replicas == Nodes({1, 3}));
  CHECK(c.At(id).isr == Nodes({1, 3}));
  CHECK_FALSE(metadata::IsExtended(c.At(id)));
}

}  // namespace
}  // namespace quorate::controller
