// Tests what happens to a broker's log when a reassignment removes the broker from a partition, or adds the broker
// back. Also tests the arithmetic of the replication throttle.
#include "base/throttle.h"
#include "broker/replicas/strays.h"
#include "broker/replicas_cluster.h"
#include "support/catch.h"

namespace quorate::broker {
namespace {

// A cluster with one partition. The partition holds one batch and is replicated on brokers 1 to 3.
struct MovingPartition : ReplicasCluster {
  MovingPartition() : ReplicasCluster({.partitions = 1}) {
    clients().Produce(0);
    REQUIRE(RunUntil([&] { return Settled() && LogsOn(3) == 1; }, absl::Seconds(5)));
  }

  void MoveTo(std::initializer_list<int> brokers) {
    const ReplicaList target = controller::Nodes(brokers);
    controller::Cluster& quorum = controller().quorum();
    REQUIRE(quorum.Take(quorum.controller().AlterReassignments({{{"orders", 0, target}}}, controller().Now())).ok());
    controller().Publish();
    REQUIRE(RunUntil([&] { return controller().Partition(0).isr == target; }, absl::Seconds(5)));
    REQUIRE(controller().Partition(0).replicas == target);
  }
  bool DeletesLog(int broker) {
    return RunUntil([&] { return LogsOn(broker) == 0; }, 2 * RemovedReplicas::kDelay);
  }
};

TEST_CASE("A removed replica's log is deleted after a delay, and copied again when the replica returns") {
  MovingPartition cluster;
  cluster.MoveTo({1, 2});
  cluster.RunFor(RemovedReplicas::kDelay / 2);
  CHECK(cluster.LogsOn(3) == 1);
  REQUIRE(cluster.DeletesLog(3));
  cluster.MoveTo({3});
  REQUIRE(cluster.LogsOn(3) == 1);
  CHECK(cluster.node(3).journal->Partitions().front().end > Offset(0));
}

TEST_CASE("A removed replica's log stays while a remaining replica is out of sync") {
  MovingPartition cluster;
  cluster.MoveTo({1, 2});
  cluster.Crash(2, testing::Survival::kAll);
  CHECK_FALSE(cluster.DeletesLog(3));
  cluster.Start(2);
  CHECK(cluster.DeletesLog(3));
}

TEST_CASE("A removed replica keeps its log if the replica returns during the deletion delay") {
  MovingPartition cluster;
  cluster.MoveTo({1, 2});
  cluster.RunFor(absl::Seconds(1));
  cluster.MoveTo({1, 2, 3});
  CHECK_FALSE(cluster.DeletesLog(3));
}

TEST_CASE("A removed replica's log stays until a quorum recovery is confirmed") {
  MovingPartition cluster;
  cluster.controller().quorum().Commit({metadata::FeatureLevelRecord{std::string(kUnconfirmedRecoveryFeature), 1}});
  cluster.MoveTo({1, 2});
  CHECK_FALSE(cluster.DeletesLog(3));
  cluster.controller().quorum().Commit({metadata::FeatureLevelRecord{std::string(kUnconfirmedRecoveryFeature), 0}});
  cluster.controller().Publish();
  CHECK(cluster.DeletesLog(3));
}

TEST_CASE("An idle throttle earns credit for at most one burst, and a new rate also applies to bytes already charged") {
  Throttle throttle;
  const Instant start = Instant() + absl::Hours(1);
  CHECK(throttle.Wait(start, 1000) == absl::ZeroDuration());
  throttle.Charge(start, 1000, 600);
  CHECK(throttle.Wait(start, 1000) == absl::Milliseconds(500));
  CHECK(throttle.Wait(start, 1) == Throttle::kWaitMax);
  CHECK(throttle.Wait(start + absl::Milliseconds(125), 4000) == absl::ZeroDuration());
}

}  // namespace
}  // namespace quorate::broker
