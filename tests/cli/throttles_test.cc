// Tests that repeating a command clears the throttles that an interrupted run has left.
#include <string>

#include "cli/real_cluster.h"
#include "support/catch.h"

namespace quorate::cli::throttles {
namespace {

using Catch::Matchers::Contains;

std::string DynamicConfigs(const RealCluster& cluster) {
  return cluster.Output("configs --describe --entity-type brokers") + cluster.Output("configs --describe --topic t");
}

TEST_CASE("A command without --throttle clears the throttles of a finished move, but not an operator's", "[cli]") {
  const std::string line = GENERATE("brokers decommission 2", "brokers decommission 2 --cancel", "cluster rebalance",
                                    "topics --alter --topic t --replication-factor 1");
  CAPTURE(line);
  const RealCluster cluster({.nodes = 2});
  cluster.Output("topics --create --topic t --replica-assignment 1");
  cluster.Output("configs --alter --broker 1 --add-config leader.replication.throttled.rate=5000000");
  if (line.find("--cancel") == std::string::npos) {
    cluster.Output("configs --alter --topic t --add-config leader.replication.throttled.replicas=*");
    CHECK_THAT(cluster.RunAs({}, line).err, Contains("all replicas of t remain throttled"));
    CHECK_THAT(DynamicConfigs(cluster), Contains("throttled.rate=5000000") && Contains("throttled.replicas=*"));
  }
  cluster.Output(
      "configs --alter --topic t --add-config "
      "leader.replication.throttled.replicas=0:2,follower.replication.throttled.replicas=0:1");
  cluster.Output(line);
  CHECK_THAT(DynamicConfigs(cluster), !Contains("throttled"));
}

}  // namespace
}  // namespace quorate::cli::throttles
