// Tests that the controller automatically moves each partition's leadership back to the preferred replica.
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "controller/cluster.h"
#include "controller/leader_elections.h"

namespace quorate::controller {
namespace {

ControllerConfig Config(absl::Duration interval) {
  ControllerConfig config = TestConfig();
  config.leader_balance_interval = interval;
  config.broker_session_timeout = absl::Hours(10);  // brokers stay unfenced without heartbeats
  return config;
}

// Fences and unfences the broker, and then adds it back to the ISRs of these partitions.
void Restart(Cluster& cluster, int broker, const std::vector<PartitionId>& partitions) {
  cluster.Fence(broker);
  cluster.PartitionSweeper();
  REQUIRE_FALSE(cluster.Send(cluster.Beat(broker)).is_fenced);
  for (const PartitionId& id : partitions) {
    const PartitionInfo now = cluster.At(id);
    if (now.InIsr(NodeId(broker))) continue;
    AlterPartitionRequest::Partition grow{
        id, now.leader_epoch, {}, LeaderRecoveryState::kRecovered, now.partition_epoch};
    for (const NodeId replica : now.replicas) grow.new_isr.push_back({replica});
    const AlterPartitionRequest request{now.leader, cluster.image()->FindBroker(now.leader)->epoch, {grow}};
    REQUIRE(cluster.Take(cluster.controller().AlterPartition(request, cluster.ctx())).ok());
    REQUIRE(cluster.At(id).InIsr(NodeId(broker)));
  }
}

size_t Tick(Cluster& cluster) {
  auto decision = cluster.controller().Tick(cluster.ctx());
  REQUIRE(decision.ok());
  const size_t records = decision->records.size();
  const auto taken = cluster.Take(std::move(decision));
  REQUIRE(taken.ok());
  return records;
}

TEST_CASE("An in-sync preferred replica regains leadership after the balance interval, and no sooner") {
  Cluster cluster(Config(absl::Seconds(60)));
  cluster.Start({1, 2});
  const PartitionId moved = cluster.CreateOn("moved", {1, 2});
  const PartitionId still = cluster.CreateOn("still", {2, 1});
  Restart(cluster, 1, {moved, still});
  REQUIRE(cluster.At(moved).leader == NodeId(2));
  CHECK(Tick(cluster) == 0);
  CHECK(cluster.At(moved).leader == NodeId(2));

  const PartitionInfo before = cluster.At(moved);
  cluster.Pass(absl::Seconds(60));
  CHECK(cluster.controller().NextDeadline() <= cluster.now());
  CHECK(Tick(cluster) == 1);
  CHECK(cluster.At(moved).leader == NodeId(1));
  CHECK(cluster.At(moved).leader_epoch == before.leader_epoch + 1);
  CHECK(cluster.At(moved).isr == before.isr);
  CHECK(cluster.At(still).leader == NodeId(2));

  // The leaders are balanced, so the next check is a full interval away.
  CHECK(cluster.controller().NextDeadline() == cluster.now() + absl::Seconds(60));
  cluster.Pass(absl::Seconds(60));
  CHECK(Tick(cluster) == 0);
}

TEST_CASE("A preferred replica that is out of sync or fenced isn't made leader") {
  Cluster cluster(Config(absl::Seconds(60)));
  cluster.Start({1, 2, 3});
  const PartitionId behind = cluster.CreateOn("behind", {1, 2});
  const PartitionId gone = cluster.CreateOn("gone", {3, 2});
  Restart(cluster, 1, {});
  cluster.Fence(3);
  for (int interval = 0; interval < 3; ++interval) {
    cluster.Pass(absl::Seconds(60));
    CHECK(Tick(cluster) == 0);
  }
  CHECK(cluster.At(behind).leader == NodeId(2));
  CHECK(cluster.At(gone).leader == NodeId(2));
}

TEST_CASE("A preferred replica in a failed directory isn't made leader") {
  Cluster cluster(Config(absl::Seconds(60)));
  cluster.Start({1});
  const PartitionId id = cluster.CreateOn("t", {1});
  const ReportLogsRequest offline{NodeId(1), cluster.Beat(1).epoch, {{id, cluster.At(id).leader_epoch, {}, true}}};
  const auto reported = cluster.controller().ReportLogs(offline, cluster.ctx());
  REQUIRE(reported.ok());
  // A sole replica stays in the ISR. Cluster::Commit knows nothing of failed directories and would demand a leader, so
  // only the controller gets these records.
  REQUIRE(cluster.controller().Replay(reported->records, cluster.end(), cluster.epoch()).ok());
  REQUIRE(cluster.controller().uncommitted()->leaderless_count() == 1);

  cluster.Pass(absl::Seconds(60));
  RequestContext later = cluster.ctx();
  later.next_offset = cluster.controller().uncommitted()->provenance().end;
  const auto balanced = cluster.controller().Tick(later);
  REQUIRE(balanced.ok());
  CHECK(balanced->records.empty());
}

// Creates three topics of 800 partitions. Broker 2 leads all partitions, although broker 1 is their preferred leader.
void CreateMoved(Cluster& cluster) {
  std::vector<PartitionId> all;
  for (int topic = 0; topic < 3; ++topic) {
    CreateTopicsRequest::Topic many{absl::StrCat("many", topic), -1, -1, {}};
    for (int32_t index = 0; index < 800; ++index) many.assignments.push_back({index, Nodes({1, 2})});
    const TopicId id = cluster.Create(many).id;
    for (int32_t index = 0; index < 800; ++index) all.push_back({id, index});
  }
  Restart(cluster, 1, all);
  REQUIRE(cluster.image()->LeaderCount(NodeId(1)) == 0);
}

TEST_CASE("An ElectLeaders request for all partitions is split into batches of at most 500 metadata records") {
  Cluster cluster(Config(absl::InfiniteDuration()));
  cluster.Start({1, 2});
  CreateMoved(cluster);
  cluster.TakeLargest();
  int parts = 0;
  const auto elected = cluster.TakeAll(&Controller::ElectLeaders, ElectLeadersRequest{false, std::nullopt}, &parts);
  REQUIRE(elected.ok());
  CHECK(elected->partitions.size() == 2400);
  CHECK(parts >= 4);
  CHECK(cluster.TakeLargest() <= 500);
  CHECK(cluster.image()->LeaderCount(NodeId(1)) == 2400);
}

TEST_CASE("Thousands of partitions return to their preferred leaders in batches, even if one batch is lost") {
  Cluster cluster(Config(absl::Seconds(60)));
  cluster.Start({1, 2});
  CreateMoved(cluster);
  cluster.Pass(absl::Seconds(60));
  // Drop this tick's records without applying them, as if the metadata log had refused the append.
  REQUIRE(cluster.controller().Tick(cluster.ctx())->records.size() == 500);
  size_t moved = 0;
  while (cluster.controller().NextDeadline() <= cluster.now()) {
    const size_t slice = Tick(cluster);
    CHECK(slice <= 500);
    moved += slice;
  }
  CHECK(moved >= 1900);
  cluster.Pass(absl::Seconds(60));
  while (cluster.controller().NextDeadline() <= cluster.now()) moved += Tick(cluster);
  CHECK(moved == 2400);
  CHECK(cluster.image()->LeaderCount(NodeId(1)) == 2400);
}

TEST_CASE("auto.leader.rebalance.enable=false leaves leaderships where they are") {
  Cluster cluster(Config(absl::InfiniteDuration()));
  cluster.Start({1, 2});
  const PartitionId id = cluster.CreateOn("t", {1, 2});
  Restart(cluster, 1, {id});
  cluster.Pass(absl::Hours(9));
  CHECK(Tick(cluster) == 0);
  CHECK(cluster.At(id).leader == NodeId(2));
}

}  // namespace
}  // namespace quorate::controller
