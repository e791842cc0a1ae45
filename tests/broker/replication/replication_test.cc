// Tests the failover that followers trigger when their leader refuses connections. The cluster simulator doesn't cover
// this failover, because the simulated brokers don't report refused connections to the controller.
#include "broker/replicas_cluster.h"
#include "support/catch.h"

namespace quorate::broker {
namespace {

// Writes must resume within 150 ms. That includes up to 60 ms of producer backoff, and up to 20 ms for the new metadata
// to arrive.
TEST_CASE("After a leader dies, writes resume under a new leader long before the dead broker's session expires") {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    ReplicasCluster cluster({.seed = seed, .partitions = 1, .producers = 1});
    const auto produce_until = [&](int64_t acknowledged, absl::Duration time) {
      return cluster.RunUntil(
          [&] {
            cluster.clients().Produce(0);
            return cluster.totals().acknowledged >= acknowledged;
          },
          time);
    };
    REQUIRE(produce_until(50, absl::Seconds(5)));
    cluster.Crash(cluster.controller().Partition(0).leader.value(), testing::Survival::kAll);
    cluster.RunFor(absl::Milliseconds(5));  // the dead leader's last messages arrive
    INFO("seed " << seed);
    CHECK(produce_until(cluster.totals().acknowledged + 1, absl::Milliseconds(150)));
  }
}

}  // namespace
}  // namespace quorate::broker
