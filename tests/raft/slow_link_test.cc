// A replica catches up over a link on which one large message takes longer than the fetch timeout.
#include <cstdint>
#include <string>
#include <vector>

#include "raft/running_cluster.h"

namespace quorate::raft {
namespace {

constexpr size_t kBacklogBytes = 6'000'000;

TEST_CASE("a replica catches up over a slow link with few retransmissions", "[slow]") {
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

TEST_CASE("an observer catches up over a slow link although small responses overtake the large ones", "[slow]") {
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

// The leader has begun to send a record of 1 MB over slow links that report its parts.
struct LargeWrite : RunningCluster {
  explicit LargeWrite(uint64_t bytes_per_second) {
    RunFor(absl::Seconds(1));
    network().ReportParts();
    for (int nth = 0; nth < 2; ++nth) network().LimitBandwidth(leader, Follower(nth), bytes_per_second);
    REQUIRE(Propose(leader, std::string(1'000'000, 'x')).ok());
  }
  bool IsReplacedWithin(absl::Duration time) {
    return RunUntil([&] { return Leader() != 0 && Leader() != leader; }, time);
  }
  const int leader = Leader();
};

TEST_CASE("M-60: a write that takes many timeouts to arrive is sent once, and deposes nobody", "[unmonitored]") {
  const uint64_t bytes_per_second = GENERATE(50'000, 1'000'000);
  LargeWrite cluster(bytes_per_second);
  const LogPosition end = cluster.core(cluster.leader).log_end();
  cluster.RunFor(absl::Seconds(1'050'000) / bytes_per_second);
  CHECK(cluster.core(cluster.leader).high_watermark() == end.end);
  CHECK(cluster.core(cluster.leader).epoch() == end.epoch);

  cluster.RunFor(absl::Seconds(2));
  cluster.network().Isolate(cluster.leader);
  CHECK(cluster.IsReplacedWithin(2 * QuorumTimeouts().silence_min));
}

TEST_CASE("M-60: a leader that turns deaf or mute in the middle of a message is replaced", "[unmonitored]") {
  const bool is_deaf = GENERATE(false, true);
  LargeWrite cluster(100'000);
  REQUIRE_FALSE(cluster.IsReplacedWithin(absl::Seconds(2)));
  for (const int other : {cluster.Follower(0), cluster.Follower(1)}) {
    cluster.network().CutLink(is_deaf ? other : cluster.leader, is_deaf ? cluster.leader : other);
  }
  CHECK_FALSE(cluster.IsReplacedWithin(absl::Milliseconds(400)));  // TCP may be retransmitting
  CHECK(cluster.IsReplacedWithin(absl::Milliseconds(400)));
}

TEST_CASE("M-60: a trickle of bytes doesn't keep a leader in place", "[unmonitored]") {
  LargeWrite cluster(11'000);
  CHECK_FALSE(cluster.IsReplacedWithin(absl::Seconds(3)));
  CHECK(cluster.IsReplacedWithin(absl::Seconds(10)));
}

}  // namespace
}  // namespace quorate::raft
