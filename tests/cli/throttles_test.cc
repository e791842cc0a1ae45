// Tests which commands clear the throttles that an interrupted partition reassignment has left behind.
#include <string>

#include "cli/real_cluster.h"
#include "support/catch.h"

namespace quorate::cli::throttles {
namespace {

using matchers::Contains;

std::string DynamicConfigs(const RealCluster& cluster) {
  return cluster.Output("configs --describe --entity-type brokers") + cluster.Output("configs --describe --topic t");
}

void LeaveThrottles(const RealCluster& cluster) {
  cluster.Output("topics --create --topic t --replica-assignment 1");
  cluster.Output("configs --alter --broker 1 --add-config leader.replication.throttled.rate=5000000");
  cluster.Output(
      "configs --alter --topic t --add-config "
      "leader.replication.throttled.replicas=0:2,follower.replication.throttled.replicas=0:1");
}

TEST_CASE("A reassignment warns of leftover throttles, and clears them only with --throttle", "[cli]") {
  const std::string line =
      GENERATE("brokers decommission 2", "cluster rebalance", "topics --alter --topic t --replication-factor 1");
  CAPTURE(line);
  const RealCluster cluster({.nodes = 2});
  LeaveThrottles(cluster);
  CHECK_THAT(cluster.RunAs({}, line).err, Contains("replicas of t remain throttled"));
  CHECK_THAT(DynamicConfigs(cluster), Contains("throttled.rate=5000000") && Contains("throttled.replicas=0:2"));
  cluster.Output(line + " --throttle 1000000");
  CHECK_THAT(DynamicConfigs(cluster), !Contains("throttled"));
}

TEST_CASE("A reassignment keeps an unmoved topic's wildcard throttle, and warns when it clears the rates", "[cli]") {
  const RealCluster cluster({.nodes = 2});
  cluster.Output("topics --create --topic t --replica-assignment 1 --config leader.replication.throttled.replicas=*");
  CHECK_THAT(cluster.RunAs({}, "cluster rebalance").err, Contains("all replicas of t") && !Contains("--throttle"));
  CHECK_THAT(cluster.RunAs({}, "cluster rebalance --throttle 1000000").err, Contains("of t need a new rate"));
  CHECK_THAT(DynamicConfigs(cluster), Contains("throttled.replicas=*"));
}

TEST_CASE("Cancelling a decommission clears the throttles even if the moves have finished", "[cli]") {
  const RealCluster cluster({.nodes = 2});
  LeaveThrottles(cluster);
  cluster.Output("brokers decommission 2 --cancel");
  CHECK_THAT(DynamicConfigs(cluster), !Contains("throttled"));
}

}  // namespace
}  // namespace quorate::cli::throttles
