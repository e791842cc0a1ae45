// Tests a member's list of problems, and the readiness that derives from it (M-120).
#include <string>

#include "absl/strings/str_cat.h"
#include "quorum/admin/membership/roll_call.h"
#include "quorum/quorum_cluster.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

class ProbedCluster : public QuorumCluster {
 public:
  ProbedCluster() : QuorumCluster(3) {
    StartAll();
    leader = AwaitLeader();
    follower = leader % 3 + 1;
    REQUIRE(Propose(leader, {"7"}).ok());
    REQUIRE(Await([this] { return (Kinds(1) + Kinds(2) + Kinds(3)).empty(); }));
  }
  ~ProbedCluster() {
    for (int id = 1; id <= 3; ++id) At(id).threads.LetGo();
  }

  bool IsReady(int id) { return At(id).node->Describe().not_ready.empty(); }
  bool BecomesReady(int id) {
    return Await([&] { return IsReady(id); }, absl::Seconds(10));
  }
  std::string Kinds(int id) {
    std::string kinds;
    for (const HealthProblem& problem : At(id).node->Describe().problems) absl::StrAppend(&kinds, problem.kind, ";");
    return kinds;
  }

  // What /health/in-sync says.
  std::string WhyNotInSync(int id) {
    // An answer names its question by the time, which stands still here unless the test waits.
    clock().Advance(absl::Microseconds(1));
    const RollResult roll = CallRoll(*At(id).node);
    Await([&] { return roll().empty(); }, absl::Milliseconds(20));
    return WhatBlocks(At(id).node->Describe().problems, Blocks::kNextStop) + WhatBlocks(roll(), Blocks::kNextStop);
  }

  int leader = 0;
  int follower = 0;
};

TEST_CASE("A restarted member isn't ready before it has applied what was committed", "[quorum]") {
  const bool all_restart = GENERATE(false, true);
  ProbedCluster cluster;
  const int id = cluster.follower;
  all_restart ? cluster.CrashAll() : cluster.Crash(id);
  cluster.At(id).threads.Keep("quorate-apply");
  if (all_restart) {
    cluster.StartAll();
  } else {
    REQUIRE(cluster.Start(id).ok());
  }
  CHECK_FALSE(cluster.BecomesReady(id));
  CHECK(cluster.Kinds(id) == "catching_up;");
  cluster.At(id).threads.LetGo();
  CHECK(cluster.BecomesReady(id));
  CHECK(cluster.At(id).machine->sum == 7);
}

TEST_CASE("A running member that falls behind the log isn't ready before it has loaded the snapshot", "[quorum]") {
  const std::string slow_thread = GENERATE("quorate-snapshot", "quorate-apply");
  ProbedCluster cluster;
  const int id = cluster.follower;
  cluster.Isolate(id, true);
  REQUIRE(cluster.Await([&] { return !cluster.IsReady(id); }));
  for (int round = 0; round < 3; ++round) {
    REQUIRE(cluster.Propose(cluster.leader, {"1"}).ok());
    REQUIRE(cluster.TakeSnapshot(cluster.leader).ok());
  }
  cluster.At(id).threads.Keep(slow_thread);
  cluster.Isolate(id, false);
  CHECK(cluster.Await([&] { return cluster.Kinds(id) == "catching_up;"; }));
  CHECK_FALSE(cluster.BecomesReady(id));
  cluster.At(id).threads.LetGo();
  CHECK(cluster.BecomesReady(id));
  CHECK(cluster.At(id).machine->sum == 10);
}

TEST_CASE("A short lag doesn't end readiness, but one beyond a call's timeout does", "[quorum][slow]") {
  ProbedCluster cluster;
  const int id = cluster.follower;
  cluster.At(id).threads.Keep("quorate-apply");
  REQUIRE(cluster.Propose(cluster.leader, {"1"}).ok());
  CHECK_FALSE(cluster.Await([&] { return !cluster.IsReady(id); }, absl::Seconds(4)));
  CHECK(cluster.Await([&] { return !cluster.IsReady(id); }, absl::Seconds(2)));
  CHECK(cluster.Await([&] { return cluster.Kinds(id) == "apply_stalled;"; }));
}

TEST_CASE("A member reports that its state machine is far behind, until it has caught up", "[quorum]") {
  ProbedCluster cluster;
  const int id = cluster.follower;
  cluster.At(id).threads.Keep("quorate-apply");
  REQUIRE(cluster.Propose(cluster.leader, {"1"}).ok());
  CHECK_FALSE(cluster.Await([&] { return !cluster.Kinds(id).empty(); }, absl::Seconds(4)));
  CHECK(cluster.Await([&] { return cluster.Kinds(id) == "apply_behind;"; }));
  cluster.At(id).threads.LetGo();
  CHECK(cluster.Await([&] { return cluster.Kinds(id).empty(); }));
}

TEST_CASE("A halted voter isn't live, and the others stay ready but hold up the next stop", "[quorum]") {
  ProbedCluster cluster;
  cluster.At(cluster.follower).machine->fails_at = "1";
  REQUIRE(cluster.Propose(cluster.leader, {"1"}).ok());
  for (int id = 1; id <= 3; ++id) {
    const bool halts = id == cluster.follower;
    REQUIRE(cluster.Await([&] { return cluster.Kinds(id) == (halts ? "halted;" : "voter_unreachable;"); }));
    CHECK(cluster.At(id).node->Describe().problems[0].blocks == (halts ? Blocks::kLiveness : Blocks::kNextStop));
    CHECK(cluster.IsReady(id) == !halts);
  }
}

TEST_CASE("A follower reports its stuck disk, and the leader reports that follower", "[quorum]") {
  ProbedCluster cluster;
  cluster.At(cluster.follower).threads.Keep("quorate-log");
  REQUIRE(cluster.Propose(cluster.leader, {"1"}).ok());
  CHECK(cluster.Await([&] { return cluster.Kinds(cluster.follower) == "slow_disk;"; }));
  CHECK(cluster.Await([&] { return cluster.Kinds(cluster.leader) == "voter_behind;"; }));
}

TEST_CASE("Every member's roll call misses a voter that can't stand in", "[quorum]") {
  ProbedCluster cluster;
  const int sick = cluster.follower;
  const int other = 6 - sick - cluster.leader;
  REQUIRE(cluster.WhyNotInSync(other).empty());
  std::string cause = absl::StrCat("on node ", sick);
  SECTION("it still loads") {
    cluster.Crash(sick);
    cluster.At(sick).threads.Keep("quorate-apply");
    REQUIRE(cluster.Start(sick).ok());
    REQUIRE(cluster.Await([&] { return cluster.Kinds(sick) == "catching_up;" && cluster.Kinds(other).empty(); }));
  }
  SECTION("its disk hangs") {
    cluster.At(sick).threads.Keep("quorate-log");
    REQUIRE(cluster.Propose(cluster.leader, {"1"}).ok());
    REQUIRE(cluster.Await([&] { return cluster.Kinds(sick) == "slow_disk;"; }));
  }
  SECTION("it has just fallen silent") {
    cluster.Isolate(sick, true);
    cause = absl::StrCat(" ", sick);
  }
  for (const int id : {other, cluster.leader}) CHECK_THAT(cluster.WhyNotInSync(id), matchers::Contains(cause));
  cluster.Isolate(sick, false);
  cluster.At(sick).threads.LetGo();
  REQUIRE(cluster.Await([&] { return (cluster.Kinds(1) + cluster.Kinds(2) + cluster.Kinds(3)).empty(); }));
  CHECK(cluster.WhyNotInSync(other).empty());
}

TEST_CASE("A seat that waits for a new disk counts as a missing voter", "[quorum]") {
  ProbedCluster cluster;
  const int id = cluster.follower;
  cluster.Crash(id);
  cluster.ReplaceDisk(id);
  cluster.adjust = [](QuorumOptions& options) { options.auto_join = true; };
  REQUIRE(cluster.Start(id).ok());
  REQUIRE(cluster.Await([&] { return VotersOf(cluster, cluster.leader).size() == 2; }));
  CHECK(cluster.Kinds(cluster.leader) == "too_few_voters;");
  CHECK(cluster.Await([&] { return cluster.Kinds(cluster.leader).empty(); }));
}

TEST_CASE("A member reports that its clock is an hour behind", "[quorum]") {
  struct LateClock final : Clock {
    Instant Now() override { return base->Now(); }
    absl::Time WallNow() override { return base->WallNow() - delay; }
    Clock* base = nullptr;
    absl::Duration delay = absl::Hours(1);
  } clock;
  ProbedCluster cluster;
  const int id = cluster.follower;
  clock.base = &cluster.clock();
  cluster.Crash(id);
  cluster.adjust_dependencies = [&](QuorumCluster::Member&, QuorumDependencies& parts) { parts.clock = &clock; };
  REQUIRE(cluster.Start(id).ok());
  REQUIRE(cluster.Await([&] { return cluster.Kinds(id) == "clock_wrong;" && cluster.Kinds(cluster.leader).empty(); }));
  CHECK_THAT(cluster.At(id).node->Describe().problems[0].message, matchers::Contains("3600 s behind"));
  CHECK_FALSE(cluster.Await([&] { return !cluster.Kinds(cluster.leader).empty(); }, absl::Seconds(12)));
  clock.delay = {};
  CHECK(cluster.Kinds(id).empty());
}

TEST_CASE("A member reports a large log that no snapshot shortens", "[quorum]") {
  const bool takes_snapshots = GENERATE(false, true);
  QuorumCluster cluster(1);
  cluster.adjust = [](QuorumOptions& options) { options.snapshots.log_bytes = 1000; };
  cluster.StartAll();
  cluster.At(1).machine->takes_snapshots = takes_snapshots;
  REQUIRE(cluster.AwaitLeader() == 1);
  for (int round = 0; round < 100; ++round) REQUIRE(cluster.Propose(1, {"1", "2", "3"}).ok());
  const std::vector<HealthProblem> problems = cluster.At(1).node->Describe().problems;
  CHECK((problems.empty() ? "" : problems[0].kind) == (takes_snapshots ? "" : "log_unbounded"));
}

TEST_CASE("A raised problem shows in readiness, the metrics and the log until it is cleared", "[quorum]") {
  ProbedCluster cluster;
  QuorumNode& node = *cluster.At(1).node;
  node.RaiseHealthProblem({.kind = "aged", .message = "the index is old"});
  for (int flap = 0; flap < 3; ++flap) {
    node.RaiseHealthProblem({.kind = "cold", .message = "the cache is cold", .blocks = Blocks::kReadiness});
    CHECK(cluster.Kinds(1) == "cold;aged;");
    CHECK(node.Describe().not_ready == "the cache is cold");
    CHECK_THAT(PrometheusText(node.CollectMetrics()),
               matchers::Contains("quorate_node_ready 0") && matchers::Contains("problems{kind=\"cold\"} 1"));
    node.ClearHealthProblem("cold");
    CHECK(cluster.IsReady(1));
  }
  CHECK(cluster.CountLogged(1, "event=problem kind=cold") == 1);
  CHECK(cluster.CountLogged(1, "event=problem_ended kind=cold") == 1);
}

}  // namespace
}  // namespace quorate::quorum
