// Tests a quorum whose members restart at new addresses, as containers do. The voter set in the Raft log still holds
// the old addresses.
#include <string>

#include "quorum/quorum_cluster.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

TEST_CASE("All members restart at new addresses, and find each other through the bootstrap servers", "[quorum]") {
  QuorumCluster cluster(3);
  cluster.StartAll();
  REQUIRE(cluster.AwaitLeader() != 0);
  REQUIRE(cluster.Propose(cluster.Leader(), {"5"}).ok());
  cluster.CrashAll();
  for (int id = 1; id <= 3; ++id) cluster.At(id).endpoint.host = "moved-" + std::to_string(id);
  cluster.StartAll();
  const int leader = cluster.AwaitLeader();
  REQUIRE(leader != 0);
  CHECK(cluster.Propose(leader, {"6"}).ok());
  // The members write their new addresses into the voter set. After that, they no longer need the bootstrap servers.
  CHECK(cluster.Await([&] {
    for (const ReplicaStatus& voter : cluster.At(leader).node->Describe().voters) {
      if (voter.endpoints.empty() || voter.endpoints[0].host != "moved-" + std::to_string(voter.key.id.value())) {
        return false;
      }
    }
    return true;
  }));
}

}  // namespace
}  // namespace quorate::quorum
