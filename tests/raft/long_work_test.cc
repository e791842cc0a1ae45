// A leader's notice of long work (M-62).
#include "raft/running_cluster.h"

namespace quorate::raft {
namespace {

TEST_CASE("M-62: followers wait out announced work, but only once and for a fetch timeout", "[unmonitored]") {
  RunningCluster cluster;
  cluster.RunFor(absl::Seconds(5));
  const int leader = cluster.Leader();
  const int follower = cluster.Follower();
  const Epoch epoch = cluster.core(leader).epoch();
  const auto outlasts_pause = [&](int millis) {
    cluster.Pause(leader);
    cluster.RunFor(absl::Milliseconds(millis));
    const bool is_followed = cluster.core(follower).epoch() == epoch;
    cluster.Resume(leader);
    cluster.RunFor(absl::Milliseconds(50));
    return is_followed && cluster.Leader() == leader;
  };
  for (int turn = 0; turn < 8; ++turn) {
    cluster.Do(leader, [](EngineCore& core, Instant now) { core.AnnounceLongWork(now); });
    REQUIRE(outlasts_pause(450));
  }
  SECTION("a leader that hangs in its work is replaced") { CHECK_FALSE(outlasts_pause(800)); }
  SECTION("a later failover is as quick as before") {
    cluster.RunFor(absl::Seconds(2));
    CHECK_FALSE(outlasts_pause(300));
  }
}

}  // namespace
}  // namespace quorate::raft
