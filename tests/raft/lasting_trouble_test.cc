// Tests faults that don't go away. The quorum must make progress in spite of them.
#include "base/xoshiro.h"
#include "raft/one_core.h"
#include "raft/running_cluster.h"
#include "support/catch.h"

namespace quorate::raft {
namespace {

using absl::Milliseconds;
using absl::Seconds;

// Pauses the current leader every few seconds, for up to `longest_ms`. Returns the number of elections in ten minutes.
int ElectionsWithPauses(uint64_t seed, uint64_t longest_ms) {
  RunningCluster c({.seed = seed});
  Xoshiro lots(seed);
  const Epoch first = c.core(1).epoch();
  const Instant end = c.now() + absl::Minutes(10);
  while (c.now() < end) {
    c.RunFor(Milliseconds(2000 + lots.Below(4000)));
    const int leader = c.Leader();
    c.Pause(leader);
    c.RunFor(Milliseconds(150 + lots.Below(longest_ms - 149)));
    c.Resume(leader);
  }
  REQUIRE(c.RunUntil([&] { return c.Settled(); }, Seconds(5)));
  CHECK(c.violations().empty());
  return c.core(1).epoch().value() - first.value();
}

TEST_CASE("F-P06: repeated leader pauses cause few elections, because adapted timeouts survive leader changes",
          "[unmonitored][slow]") {
  for (uint64_t seed = 1; seed <= 2; ++seed) {
    INFO("seed " << seed);
    CHECK(ElectionsWithPauses(seed, 500) <= 8);
    CHECK(ElectionsWithPauses(seed, 250) <= 8);
  }
}

TEST_CASE("F-N03: a leader is replaced if it can't send to one follower and can't receive from the other", "[slow]") {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    RunningCluster c({.seed = seed});
    const int leader = c.Leader();
    c.network().CutLink(leader, c.Follower(0));
    c.network().CutLink(c.Follower(1), leader);
    const Offset before = c.committed();
    REQUIRE(c.RunUntil([&] { return c.Leader() != 0 && c.Leader() != leader && c.Propose(c.Leader(), "x").ok(); },
                       Seconds(10)));
    CHECK(c.RunUntil([&] { return c.committed() > before + 1; }, Seconds(5)));
    const Epoch epoch = c.core(c.Leader()).epoch();
    c.RunFor(Seconds(60));
    CHECK(c.core(c.Leader()).epoch() == epoch);
    CHECK(c.violations().empty());
  }
}

// Returns how many records a client commits in a minute, one at a time. A disk operation takes 0.5 to 1.5 times `disk`.
int CommitsInAMinute(uint64_t seed, absl::Duration disk) {
  CoreCluster c({.seed = seed, .disk = disk / 2, .disk_max = disk * 3 / 2});
  c.StartAll();
  REQUIRE(c.RunUntil([&] { return c.Leader() != 0 && c.Settled(); }, disk * 40));
  const Epoch epoch = c.core(c.Leader()).epoch();
  const Instant end = c.now() + absl::Minutes(1);
  int commits = 0;
  while (c.now() < end) {
    const int leader = c.Leader();
    const absl::StatusOr<Offset> offset = leader == 0 ? absl::UnavailableError("") : c.Propose(leader, "x");
    if (!offset.ok()) {
      c.RunFor(Milliseconds(20));
    } else if (c.RunUntil([&] { return c.committed() > *offset; }, disk * 10)) {
      ++commits;
    }
  }
  REQUIRE(c.RunUntil([&] { return c.Leader() != 0; }, disk * 20));
  CHECK(c.core(c.Leader()).epoch() <= epoch + 1);
  CHECK(c.violations().empty());
  return commits;
}

TEST_CASE("F-D12: when all disks are slow, commits are slow but the quorum keeps a leader", "[slow]") {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    INFO("seed " << seed);
    CHECK(CommitsInAMinute(seed, Milliseconds(500)) >= 80);
    CHECK(CommitsInAMinute(seed, Seconds(1)) >= 40);
    CHECK(CommitsInAMinute(seed, Seconds(3)) >= 10);
  }
}

TEST_CASE("a peer's connection stays open if only its listener name changes") {
  OneCore one;
  one.Follow(2, 3);
  one.peers.clear();
  Endpoint unnamed = OneCore::Address(3);
  unnamed.listener.clear();
  one.Request(3, BeginEpochRequest{Epoch(4), {unnamed}});
  REQUIRE(one.core->leader().id == NodeId(3));
  CHECK(one.peers.empty());
  // An endpoint with a different port is a new address, so the core asks for a new connection.
  unnamed.port = 1;
  one.Request(3, BeginEpochRequest{Epoch(5), {unnamed}});
  CHECK(one.peers.size() == 1);
}

TEST_CASE("M-09: a leader resigns after a limited time if its voters respond but never fetch") {
  OneCore one;
  one.Elect();
  const Instant elected = one.now;
  const absl::Duration fetch = QuorumTimeouts().fetch;
  while (one.core->role() == ReplicaRole::kLeader && one.now - elected < 20 * fetch) {
    for (const int voter : {2, 3}) one.Respond(voter, BeginEpochResponse{PeerError::kNone, one.core->epoch(), {}});
    one.Wait(fetch / 10);
  }
  CHECK(one.core->role() == ReplicaRole::kResigned);
  CHECK(one.now - elected > 2 * fetch);  // the leader allows for voters that are slow to connect
  CHECK(one.now - elected < 4 * fetch);
}

}  // namespace
}  // namespace quorate::raft
