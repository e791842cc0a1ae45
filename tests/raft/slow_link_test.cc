// A replica catches up over a link on which one large message takes longer than the fetch timeout.
#include <cstdint>
#include <string>
#include <vector>

#include "raft/running_cluster.h"

namespace quorate::raft {
namespace {

constexpr size_t kBacklogBytes = 6'000'000;

TEST_CASE("a replica catches up over a slow link with few retransmissions") {
  const uint64_t bytes_per_second = GENERATE(100'000, 600'000, 12'000'000);
  const size_t record_bytes = GENERATE(5'000, 1'000'000);
  const bool is_observer = GENERATE(false, true);
  const bool needs_snapshot = GENERATE(false, true);
  CAPTURE(bytes_per_second, record_bytes, is_observer, needs_snapshot);
  ClusterOptions options;
  options.observers = 1;
  options.snapshot_every = needs_snapshot ? static_cast<int>(kBacklogBytes / record_bytes / 3) : 0;
  options.snapshot_padding = kBacklogBytes / 2;
  RunningCluster cluster(options);
  const int leader = cluster.Leader();
  const Epoch epoch = cluster.core(leader).epoch();
  const int behind = is_observer ? 4 : cluster.Follower();
  cluster.Crash(behind);
  for (size_t written = 0; written < kBacklogBytes; written += record_bytes) {
    REQUIRE(cluster.Propose(leader, std::string(record_bytes, 'x')).ok());
    cluster.RunFor(absl::Milliseconds(10));
  }

  cluster.network().LimitBandwidth(leader, behind, bytes_per_second);
  const int installed = cluster.installed();
  cluster.Start(behind);
  const absl::Duration one_copy = absl::Seconds(kBacklogBytes) / bytes_per_second;
  CHECK(cluster.RunUntil([&] { return cluster.Settled(); }, 3 * one_copy));
  CHECK(cluster.installed() - installed == (needs_snapshot ? 1 : 0));
  CHECK(cluster.core(leader).epoch() == epoch);
  CHECK(cluster.violations() == std::vector<std::string>());
}

TEST_CASE("an observer catches up over a slow link although small responses overtake the large ones") {
  constexpr int kObserver = 4;
  const uint64_t bytes_per_second = GENERATE(10'000, 100'000);
  const absl::Duration round_trip = absl::Milliseconds(GENERATE(0, 150, 300, 550));
  CAPTURE(bytes_per_second, round_trip);
  ClusterOptions options;
  options.observers = 1;
  RunningCluster cluster(options);
  const int leader = cluster.Leader();
  cluster.Crash(kObserver);
  for (int i = 0; i < 8; ++i) {
    REQUIRE(cluster.Propose(leader, std::string(250'000, 'x')).ok());
    cluster.RunFor(absl::Milliseconds(10));
  }
  for (int voter = 1; voter <= 3; ++voter) {
    cluster.network().AddLatency(voter, kObserver, round_trip / 2);
    cluster.network().AddLatency(kObserver, voter, round_trip / 2);
  }
  cluster.network().LimitBandwidth(leader, kObserver, bytes_per_second);
  cluster.network().LetSearchesOvertake();
  cluster.Start(kObserver);
  const absl::Duration one_copy = absl::Seconds(8 * 250'000) / bytes_per_second;
  CHECK(cluster.RunUntil([&] { return cluster.Settled(); }, 4 * one_copy));
}

TEST_CASE("a distant observer follows each leader, if the round trip is shorter than the fetch timeout") {
  constexpr int kObserver = 4;
  const absl::Duration round_trip = absl::Milliseconds(GENERATE(150, 250, 550));
  const bool are_all_voters_far = GENERATE(false, true);
  CAPTURE(round_trip, are_all_voters_far);
  ClusterOptions options;
  options.observers = 1;
  RunningCluster cluster(options);
  for (int round = 0; round < 3; ++round) {
    const int leader = cluster.Leader();
    cluster.Crash(kObserver);
    for (int voter = 1; voter <= 3; ++voter) {
      const absl::Duration latency = are_all_voters_far || voter == leader ? round_trip / 2 : absl::ZeroDuration();
      cluster.network().AddLatency(voter, kObserver, latency);
      cluster.network().AddLatency(kObserver, voter, latency);
    }
    cluster.Start(kObserver);
    REQUIRE(cluster.Propose(leader, std::string(1000, 'x')).ok());
    cluster.RunFor(absl::Milliseconds(10));
    REQUIRE(cluster.RunUntil([&] { return cluster.Settled(); }, absl::Seconds(10)));
    cluster.Crash(leader);
    cluster.RunFor(absl::Seconds(1));
    cluster.Start(leader);
    REQUIRE(cluster.RunUntil([&] { return cluster.Settled(); }, absl::Seconds(10)));
  }
  CHECK(cluster.violations() == std::vector<std::string>());
}

TEST_CASE("a voter that has caught up over a slow link notices a silent leader within the normal fetch timeout") {
  RunningCluster cluster({.announce_crashes = false});
  const int leader = cluster.Leader();
  const int behind = cluster.Follower();
  cluster.network().LimitBandwidth(leader, behind, 300'000);
  REQUIRE(cluster.Propose(leader, std::string(1'000'000, 'x')).ok());
  cluster.RunFor(absl::Seconds(1));
  REQUIRE(cluster.RunUntil([&] { return cluster.Settled(); }, absl::Seconds(60)));
  cluster.RunFor(absl::Seconds(1));

  cluster.network().Isolate(behind);
  const auto has_noticed = [&] { return cluster.core(behind).role() != ReplicaRole::kFollower; };
  CHECK(cluster.RunUntil(has_noticed, QuorumTimeouts().fetch + absl::Milliseconds(1)));
}

}  // namespace
}  // namespace quorate::raft
