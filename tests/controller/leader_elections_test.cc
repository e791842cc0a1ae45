// Tests the preferred and unclean elections that an ElectLeaders request triggers.
#include "controller/leader_elections.h"

#include <optional>
#include <string>
#include <vector>

#include "controller/cluster.h"
#include "controller/errors.h"
#include "wire/errors.h"

namespace quorate::controller {
namespace {

using Asked = std::vector<ElectLeadersRequest::Partition>;

std::vector<int16_t> ElectionErrors(Cluster& cluster, bool unclean, std::optional<Asked> partitions) {
  auto response = cluster.Take(cluster.controller().ElectLeaders({unclean, std::move(partitions)}, cluster.ctx()));
  REQUIRE(response.ok());
  std::vector<int16_t> errors;
  for (const auto& partition : response->partitions) errors.push_back(KafkaErrorOf(partition.status));
  return errors;
}

TEST_CASE("ElectLeaders makes the preferred replica the leader once that replica is back in sync") {
  Cluster cluster;
  cluster.Start({1, 2});
  const PartitionId moved = cluster.CreateOn("moved", {1, 2});
  const PartitionId still = cluster.CreateOn("still", {2, 1});
  cluster.Fence(1);
  CHECK(cluster.At(moved).leader == NodeId(2));
  CHECK(ElectionErrors(cluster, false, Asked{{"moved", 0}}) ==
        std::vector<int16_t>{wire::kPreferredLeaderNotAvailable});

  REQUIRE_FALSE(cluster.Send(cluster.Beat(1)).is_fenced);
  // The preferred replica is unfenced, but not in sync yet.
  CHECK(ElectionErrors(cluster, false, Asked{{"moved", 0}}) ==
        std::vector<int16_t>{wire::kPreferredLeaderNotAvailable});
  const PartitionInfo now = cluster.At(moved);
  const AlterPartitionRequest grow{
      NodeId(2),
      cluster.image()->FindBroker(NodeId(2))->epoch,
      {{moved, now.leader_epoch, {{NodeId(1)}, {NodeId(2)}}, LeaderRecoveryState::kRecovered, now.partition_epoch}}};
  REQUIRE(cluster.Take(cluster.controller().AlterPartition(grow, cluster.ctx())).ok());

  const Asked asked{{"moved", 0}, {"still", 0}, {"moved", 1}, {"none", 0}, {"moved", 0}};
  CHECK(ElectionErrors(cluster, false, asked) ==
        std::vector<int16_t>{0, wire::kElectionNotNeeded, kUnknownTopicOrPartition, kUnknownTopicOrPartition,
                             wire::kElectionNotNeeded});
  CHECK(cluster.At(moved).leader == NodeId(1));
  CHECK(cluster.At(moved).leader_epoch == now.leader_epoch + 1);
  CHECK(cluster.At(moved).isr == Nodes({1, 2}));
  CHECK(cluster.At(still).leader == NodeId(2));
  CHECK(ElectionErrors(cluster, false, std::nullopt).empty());
}

TEST_CASE("an unclean election picks any live replica, and only for a partition without a leader") {
  Cluster cluster;
  cluster.Start({1, 2, 3});
  const PartitionId id = cluster.CreateOn("t", {1, 2});
  CHECK(ElectionErrors(cluster, true, Asked{{"t", 0}}) == std::vector<int16_t>{wire::kElectionNotNeeded});
  cluster.Fence(2);  // broker 2 leaves the ISR
  cluster.Fence(1);
  CHECK(cluster.At(id).leader == kNoNode);
  CHECK(ElectionErrors(cluster, true, Asked{{"t", 0}}) == std::vector<int16_t>{wire::kEligibleLeadersNotAvailable});
  CHECK(ElectionErrors(cluster, false, Asked{{"t", 0}}) == std::vector<int16_t>{wire::kPreferredLeaderNotAvailable});
  REQUIRE_FALSE(cluster.Send(cluster.Beat(2)).is_fenced);
  CHECK(cluster.At(id).leader == kNoNode);
  const ReportLogsRequest report{NodeId(2), cluster.Beat(2).epoch, {{id, cluster.At(id).leader_epoch, {0, 5, 5}}}};
  REQUIRE(cluster.Take(cluster.controller().ReportLogs(report, cluster.ctx())).ok());
  CHECK(ElectionErrors(cluster, true, std::nullopt) == std::vector<int16_t>{0});  // nullopt: all leaderless partitions
  CHECK(cluster.At(id).leader == NodeId(2));
  CHECK(cluster.At(id).recovery == LeaderRecoveryState::kRecovering);
}

}  // namespace
}  // namespace quorate::controller
