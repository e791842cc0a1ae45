// Who leads while members load a snapshot or replay their log, on whole nodes.
#include <optional>

#include "absl/strings/match.h"
#include "quorate/status.h"
#include "quorum/quorum_cluster.h"
#include "quorum/snapshot_support.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

enum class Backlog { kLoadsOwnSnapshot, kLoadsLeadersSnapshot, kReplays, kFallsBehind };

// The follower `busy` has the higher priority, so it would lead next if its backlog didn't count.
struct BusyQuorum : QuorumCluster {
  explicit BusyQuorum(Backlog backlog) : QuorumCluster(3) {
    adjust = [](QuorumOptions& options) { options.priority = 5; };
    StartAll();
    leader = AwaitLeader();
    REQUIRE(leader != 0);
    busy = leader % 3 + 1;
    ready = busy % 3 + 1;
    ProposeOnes(*this, leader, 5);
    REQUIRE(Await([&] { return At(busy).machine->sum == 5; }));
    if (backlog == Backlog::kLoadsOwnSnapshot) REQUIRE(TakeSnapshot(busy).ok());
    Crash(busy);
    for (int i = 0; backlog == Backlog::kLoadsLeadersSnapshot && i < 3; ++i) {
      ProposeOnes(*this, leader, 1);
      REQUIRE(TakeSnapshot(leader).ok());
    }
    adjust = nullptr;
    if (backlog != Backlog::kFallsBehind) At(busy).threads.Keep("quorate-apply");
    REQUIRE(Start(busy).ok());
    REQUIRE(Await([&] { return Describe(busy).durable_end == Describe(leader).log_end; }));
    executor().RunFor(absl::Milliseconds(50));
    if (backlog == Backlog::kLoadsLeadersSnapshot) REQUIRE(Describe(busy).log_start > Offset(0));
    if (backlog == Backlog::kFallsBehind) FallBehind(busy, absl::Seconds(1));
  }
  ~BusyQuorum() {
    for (int id = 1; id <= size(); ++id) At(id).threads.LetGo();
  }
  QuorumDescription Describe(int id) { return At(id).node->Describe(); }
  void FallBehind(int id, absl::Duration by) {
    At(id).threads.Keep("quorate-apply");
    ProposeOnes(*this, leader, 1);
    executor().RunFor(by);
  }
  bool Serves(int id, absl::Duration within) {
    return Await([&] { return Leader() == id; }, within) && Propose(id, {"1"}).ok();
  }

  int leader = 0;
  int busy = 0;
  int ready = 0;
};

TEST_CASE("The next leader is a member that has applied its log", "[quorum][busy]") {
  for (const Backlog backlog :
       {Backlog::kLoadsOwnSnapshot, Backlog::kLoadsLeadersSnapshot, Backlog::kReplays, Backlog::kFallsBehind}) {
    for (const absl::string_view way : {"shutdown", "transfer", "crash"}) {
      INFO("backlog " << static_cast<int>(backlog) << ", " << way);
      BusyQuorum c(backlog);
      const Epoch epoch = c.Describe(c.leader).epoch;
      if (way == "shutdown") c.At(c.leader).node->ShutdownAsync(absl::Seconds(5), nullptr);
      if (way == "transfer") CHECK(c.Transfer(c.leader, std::nullopt).ok());
      if (way == "crash") c.Crash(c.leader);
      CHECK(c.Await([&] { return c.Describe(c.ready).role == ReplicaRole::kLeader; }, absl::Milliseconds(150)));
      CHECK(c.Describe(c.ready).epoch == epoch + 1);
      CHECK(c.Propose(c.ready, {"1"}).ok());
    }
  }
}

TEST_CASE("A transfer to a busy member waits for it, while writes go on", "[quorum][busy]") {
  BusyQuorum c(Backlog::kLoadsLeadersSnapshot);
  const absl::Status late = c.Transfer(c.leader, NodeId(c.busy), absl::Seconds(1));
  CHECK(OutcomeOf(late) == Outcome::kNotApplied);
  REQUIRE(absl::StrContains(late.message(), "didn't apply its log before the deadline"));

  std::optional<absl::Status> moved;
  c.At(c.leader).node->TransferLeadership(NodeId(c.busy), absl::Seconds(10), [&](absl::Status s) { moved = s; });
  c.executor().RunFor(absl::Seconds(2));
  ProposeOnes(c, c.leader, 3);
  CHECK_FALSE(moved.has_value());
  c.At(c.busy).threads.LetGo();
  REQUIRE(c.Await([&] { return moved.has_value(); }, absl::Seconds(1)));
  CHECK(moved->ok());
  CHECK(c.Serves(c.busy, absl::Seconds(1)));
}

TEST_CASE("A busy member that alone has the whole log is elected, and hands over", "[quorum][busy]") {
  BusyQuorum c(Backlog::kReplays);
  c.Isolate(c.ready, true);
  ProposeOnes(c, c.leader, 1);
  c.Crash(c.leader);
  c.Isolate(c.ready, false);
  CHECK(c.Await([&] { return c.Describe(c.busy).role == ReplicaRole::kLeader; }, absl::Seconds(2)));
  REQUIRE(c.Serves(c.ready, absl::Seconds(1)));
  CHECK(c.At(c.ready).machine->sum == 7);
}

TEST_CASE("If all members are busy, one of them leads and stays the leader", "[quorum][busy]") {
  BusyQuorum c(Backlog::kReplays);
  c.FallBehind(c.ready, absl::Seconds(1));
  const Epoch epoch = c.Describe(c.leader).epoch;
  c.Crash(c.leader);
  REQUIRE(c.Await([&] { return c.Describe(c.busy).role == ReplicaRole::kLeader; }, absl::Milliseconds(200)));
  c.executor().RunFor(absl::Seconds(10));
  c.At(c.busy).threads.LetGo();
  CHECK(c.Serves(c.busy, absl::Milliseconds(50)));
  CHECK(c.Describe(c.busy).epoch == epoch + 1);
}

TEST_CASE("A short lag in applying doesn't delay a failover", "[quorum][busy]") {
  BusyQuorum c(Backlog::kReplays);
  c.At(c.busy).threads.LetGo();
  c.executor().RunFor(absl::Milliseconds(50));
  c.FallBehind(c.busy, absl::Milliseconds(100));
  c.Crash(c.leader);
  CHECK(c.Await([&] { return c.Describe(c.busy).role == ReplicaRole::kLeader; }, absl::Milliseconds(40)));
}

}  // namespace
}  // namespace quorate::quorum
