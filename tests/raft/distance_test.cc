// Default timeouts grow with the round trip (M-61).
#include <string>
#include <vector>

#include "raft/running_cluster.h"

namespace quorate::raft {
namespace {

void SetRoundTrip(CoreCluster& cluster, absl::Duration round_trip) {
  for (int from = 1; from <= 3; ++from) {
    for (int to = 1; to <= 3; ++to) cluster.network().AddLatency(from, to, round_trip / 2);
  }
}

TEST_CASE("M-61: distant voters elect a leader, keep it and replace it, with default timeouts", "[unmonitored]") {
  const absl::Duration round_trip = absl::Milliseconds(GENERATE(150, 300, 550));
  ClusterOptions options;
  options.seed = GENERATE(1, 2, 3, 4);
  options.announce_crashes = options.seed % 2 == 0;
  CAPTURE(round_trip, options.seed);
  CoreCluster cluster(options);
  SetRoundTrip(cluster, round_trip);
  cluster.StartAll();
  REQUIRE(cluster.RunUntil([&] { return cluster.Settled(); }, 40 * round_trip));
  const int leader = cluster.Leader();
  const Epoch epoch = cluster.core(leader).epoch();
  REQUIRE(cluster.Propose(leader, "far").ok());
  cluster.RunFor(absl::Seconds(5));
  CHECK(cluster.Settled());
  CHECK(cluster.core(leader).epoch() == epoch);

  cluster.Crash(leader);
  CHECK(cluster.RunUntil([&] { return cluster.Settled(); }, 20 * round_trip));
  CHECK(cluster.violations() == std::vector<std::string>());
}

TEST_CASE("M-61: a quorum recovers when its links turn long", "[unmonitored]") {
  RunningCluster cluster;
  cluster.RunFor(absl::Seconds(10));
  SetRoundTrip(cluster, absl::Milliseconds(400));
  cluster.Crash(cluster.Leader());
  REQUIRE(cluster.RunUntil([&] { return cluster.Settled(); }, absl::Seconds(15)));
  const int leader = cluster.Leader();
  const Epoch epoch = cluster.core(leader).epoch();
  cluster.RunFor(absl::Seconds(5));
  CHECK(cluster.core(leader).epoch() == epoch);
}

TEST_CASE("M-61: only a default timeout grows, and only if it may", "[unmonitored]") {
  const auto silence_timeout = [](const QuorumTimeouts& timeouts) {
    ClusterOptions options;
    options.timeouts = timeouts;
    CoreCluster cluster(options);
    SetRoundTrip(cluster, absl::Milliseconds(200));
    cluster.StartAll();
    cluster.RunFor(absl::Seconds(15));
    REQUIRE(cluster.Settled());
    return cluster.core(cluster.Leader() % 3 + 1).silence_timeout();
  };
  CHECK(silence_timeout({}) >= absl::Milliseconds(460));
  CHECK(silence_timeout({.fetch = absl::Milliseconds(450)}) == absl::Milliseconds(450));
  CHECK(silence_timeout({.silence_min = absl::Milliseconds(140)}) < absl::Milliseconds(460));
  CHECK(silence_timeout({.grow_with_round_trip = false}) < absl::Milliseconds(460));
}

TEST_CASE("M-61: a peer's pause isn't taken for distance", "[unmonitored]") {
  RunningCluster cluster;
  const int leader = cluster.Leader();
  cluster.Pause(cluster.Follower());
  cluster.RunFor(absl::Seconds(15));
  cluster.Resume(cluster.Follower());
  cluster.RunFor(absl::Milliseconds(50));
  REQUIRE(cluster.Leader() == leader);
  cluster.network().Isolate(leader);
  cluster.RunFor(QuorumTimeouts().fetch + absl::Milliseconds(10));
  CHECK(cluster.core(leader).role() != ReplicaRole::kLeader);
}

TEST_CASE("M-61: a transfer to a distant voter elects that one", "[unmonitored]") {
  const absl::Duration round_trip = absl::Milliseconds(GENERATE(80, 150, 300));
  ClusterOptions options;
  options.voters = GENERATE(3, 5);
  CAPTURE(round_trip, options.voters);
  CoreCluster cluster(options);
  for (int near = 2; near <= options.voters; ++near) {
    cluster.network().AddLatency(1, near, round_trip / 2);
    cluster.network().AddLatency(near, 1, round_trip / 2);
  }
  cluster.StartAll();
  cluster.RunFor(absl::Seconds(15));
  REQUIRE(cluster.Settled());
  REQUIRE(cluster.Leader() != 1);
  const uint64_t transfer = cluster.Transfer(cluster.Leader(), 1);
  REQUIRE(cluster.RunUntil([&] { return cluster.TransferResult(transfer).has_value(); }, absl::Seconds(10)));
  CHECK(cluster.TransferResult(transfer).value() == absl::OkStatus());
}

}  // namespace
}  // namespace quorate::raft
