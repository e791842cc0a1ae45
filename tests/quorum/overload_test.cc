// Tests three members whose state machines take virtual time, under loads that are uneven in one way each (M-73).
#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "quorate/status.h"
#include "quorum/flow/write_window.h"
#include "quorum/quorum_cluster.h"
#include "support/catch.h"
#include "support/timed_apply.h"

namespace quorate::quorum::overload {
namespace {

struct TimedThreads final : ExecutorFactory, testing::TimedApply {
  TimedThreads(QuorumCluster* cluster, ExecutorFactory* executors)
      : TimedApply([cluster](absl::Duration delay, Task task) {
          cluster->executor().PostAt(cluster->clock().Now() + delay, std::move(task));
        }),
        inner(executors) {}
  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override {
    return name == "quorate-apply" ? Wrap(inner->MakeSerial(name)) : inner->MakeSerial(name);
  }
  ExecutorFactory* const inner;
};

struct CallEnds {
  // Returns the callback of one more call.
  auto Next() {
    ++open;
    return [this](const auto& result) {
      --open;
      ++(result.ok() ? succeeded : OutcomeOf(result.status()) == Outcome::kUnknown ? unknown : refused);
    };
  }

  int open = 0;
  int succeeded = 0;
  int refused = 0;
  int unknown = 0;
};

struct TimedTrio {
  static constexpr std::array kIds = {1, 2, 3};

  explicit TimedTrio(absl::Duration per_record) {
    cluster.adjust_dependencies = [this](QuorumCluster::Member& member, QuorumDependencies& dependencies) {
      dependencies.executors =
          &threads.try_emplace(member.key.id.value(), &cluster, dependencies.executors).first->second;
    };
    cluster.StartAll();
    leader = cluster.AwaitLeader();
    for (const int id : kIds) NodeOf(id).Write({.records = {"1"}}, nullptr);
    RunFor(absl::Seconds(6));
    for (const int id : kIds) Time(id, per_record);
  }
  ~TimedTrio() {
    for (auto& [id, each] : threads) each.Recover();
  }

  void Time(int id, absl::Duration per_record) {
    ThreadOf(id).SlowDown(per_record);
    cluster.At(id).machine->on_apply = [this, id](size_t count) { ThreadOf(id).Spend(cost(count)); };
  }
  void Start(int id, absl::Duration per_record) {
    REQUIRE(cluster.Start(id).ok());
    Time(id, per_record);
  }
  QuorumNode& NodeOf(int id) { return *cluster.At(id).node; }
  TimedThreads& ThreadOf(int id) { return threads.at(id); }
  void RunFor(absl::Duration span) { cluster.executor().RunFor(span); }
  void Write(int id) { NodeOf(id).Write({.records = {"1"}}, writes.Next()); }
  void WriteEverywhere(absl::Duration every, absl::Duration span) {
    for (int64_t left = span / every; left > 0; --left, RunFor(every)) Write(static_cast<int>(left % 3) + 1);
  }
  // It costs as much as a record.
  void Query() {
    NodeOf(leader).ReadBarrier(absl::Seconds(5), [this, end = others.Next()](const absl::StatusOr<Offset>& barrier) {
      if (barrier.ok()) ThreadOf(leader).Spend(1);
      end(barrier);
    });
  }
  bool LeaderReports(const std::string& kind) {
    return std::ranges::count(NodeOf(leader).Describe().problems, kind, &HealthProblem::kind) > 0;
  }

  CallEnds writes;
  CallEnds others;
  std::function<size_t(size_t)> cost = std::identity();  // of a call with so many records
  int leader = 0;
  std::map<int, TimedThreads> threads;
  QuorumCluster cluster{3};  // is last, because its nodes end their calls
};

TEST_CASE("M-73: a patient caller's queue doesn't starve the callers with the default timeout", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(40));
  for (int write = 0; write < 30; ++write) {
    while (trio.others.open < 50)
      trio.NodeOf(trio.leader).Write({.records = {"1"}, .timeout = absl::Minutes(1)}, trio.others.Next());
    trio.Write(trio.leader);
    trio.RunFor(absl::Milliseconds(400));
  }
  trio.RunFor(absl::Seconds(5));
  CHECK(trio.writes.succeeded == 30);
}

TEST_CASE("M-73: a burst succeeds if Apply costs as much for many records as for one", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(400));
  trio.cost = [](size_t) { return size_t{1}; };
  if (GENERATE(false, true)) trio.WriteEverywhere(absl::Milliseconds(10), absl::Seconds(3));
  trio.RunFor(absl::Seconds(10));
  trio.writes = {};
  for (int write = 0; write < 4000; ++write) trio.Write(trio.leader);
  trio.RunFor(absl::Seconds(6));
  CHECK(trio.writes.succeeded == 4000);
}

TEST_CASE("M-73: a window that spans several slow commits still fits into the timeout", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(20));
  trio.cost = [](size_t records) { return 20 + records; };
  trio.WriteEverywhere(absl::Milliseconds(10), absl::Seconds(20));
  CHECK(trio.writes.succeeded >= 1000 / 2);
  CHECK(trio.writes.unknown < 2000 / 100);
}

TEST_CASE("M-73: an overloaded leader waits for followers that are a little slower", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(52));
  trio.ThreadOf(trio.leader).SlowDown(absl::Milliseconds(40));
  trio.WriteEverywhere(absl::Milliseconds(20), absl::Seconds(26));
  CHECK(trio.writes.succeeded >= 500 * 8 / 10);
  CHECK(trio.writes.unknown < 1300 / 100);
  const auto names_a_follower = [](const HealthProblem& problem) {
    return problem.kind == "overloaded" && absl::StrContains(problem.message, "it rests so that node ");
  };
  CHECK(std::ranges::any_of(trio.NodeOf(trio.leader).Describe().problems, names_a_follower));
}

TEST_CASE("M-73: a follower refuses the writes that it can't apply in time", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(5));
  const int follower = trio.leader % 3 + 1;
  trio.ThreadOf(follower).SlowDown(absl::Milliseconds(200));
  for (int write = 0; write < 400; ++write, trio.RunFor(absl::Milliseconds(50))) {
    trio.Write(trio.leader);
    if (write >= 300) trio.NodeOf(follower).Write({.records = {"1"}, .timeout = absl::Seconds(1)}, trio.others.Next());
  }
  trio.RunFor(absl::Seconds(5));
  CHECK(trio.writes.succeeded == 400);
  CHECK(trio.others.refused == 100);
}

TEST_CASE("M-73: a follower that refuses default timeouts says so", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(5));
  const int follower = trio.leader % 3 + 1;
  trio.ThreadOf(follower).SlowDown(absl::Milliseconds(60));
  for (int write = 0; write < 360; ++write, trio.RunFor(absl::Milliseconds(50))) trio.Write(trio.leader);
  const QuorumDescription member = trio.NodeOf(follower).Describe();
  CHECK(std::ranges::count(member.problems, "apply_behind", &HealthProblem::kind) == 1);
  CHECK(member.not_ready.empty());
}

TEST_CASE("M-73: a follower that hangs stops forwarding writes", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(1));
  const int follower = trio.leader % 3 + 1;
  trio.ThreadOf(follower).SlowDown(absl::Hours(1));
  for (int write = 0; write < 120; ++write, trio.RunFor(absl::Milliseconds(100))) trio.Write(trio.leader);
  trio.NodeOf(follower).Write({.records = {"1"}}, trio.others.Next());
  trio.RunFor(absl::Seconds(6));
  trio.ThreadOf(follower).Recover();
  trio.RunFor(absl::Seconds(1));
  CHECK(trio.others.refused == 1);
}

TEST_CASE("M-73: an import that fills a follower's link lets its other writes pass", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(10));
  const int follower = trio.leader % 3 + 1;
  for (int write = 0; write < 20; ++write, trio.RunFor(absl::Milliseconds(400))) {
    while (trio.others.open < 1000) {
      trio.NodeOf(follower).Write({.records = {std::string(10'000, '0')}, .timeout = absl::Minutes(1)},
                                  trio.others.Next());
    }
    trio.Write(follower);
  }
  trio.RunFor(absl::Seconds(5));
  CHECK(trio.writes.succeeded == 20);
}

TEST_CASE("M-74: followers at half the leader's speed set its pace", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(20));
  trio.ThreadOf(trio.leader).SlowDown(absl::Milliseconds(10));
  // The gap swings with the throttle. In the last ten seconds, it must still come down to a second of their work.
  int64_t least_gap = INT64_MAX;
  for (int write = 0; write < 3000; ++write, trio.RunFor(absl::Milliseconds(10))) {
    trio.Write(trio.leader);
    const Offset followed = trio.NodeOf(trio.leader % 3 + 1).Describe().applied_end;
    if (write >= 2000) least_gap = std::min(least_gap, trio.NodeOf(trio.leader).Describe().applied_end - followed);
  }
  CHECK(least_gap <= 50);
  CHECK(trio.writes.succeeded >= 1500 * 8 / 10);
}

TEST_CASE("M-73: one slow record fails no write at a follower", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(1));
  const int follower = trio.leader % 3 + 1;
  trio.ThreadOf(follower).SlowDown(absl::Seconds(8));
  trio.Write(trio.leader);
  trio.RunFor(absl::Seconds(4));
  trio.ThreadOf(follower).SlowDown(absl::Milliseconds(1));
  for (int write = 0; write < 60; ++write, trio.RunFor(absl::Milliseconds(100))) trio.Write(follower);
  trio.RunFor(absl::Seconds(1));
  CHECK(trio.writes.succeeded == 61);
}

TEST_CASE("M-73: refusals don't wait for a call of Apply beyond the deadline", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(40));
  QuorumNode& leader = trio.NodeOf(trio.leader);
  for (int write = 0; write < 150; ++write)
    leader.Propose({.records = {"1"}, .timeout = absl::Minutes(1)}, trio.others.Next());
  int late = 0;
  for (int millis = 3000; millis < 4000; millis += 50) {
    const absl::Duration timeout = absl::Milliseconds(millis);
    const Instant deadline = trio.cluster.clock().Now() + timeout;
    leader.Propose({.records = {"1"}, .timeout = timeout},
                   [&, deadline, end = trio.writes.Next()](const absl::StatusOr<Proposed>& result) {
                     late += trio.cluster.clock().Now() > deadline ? 1 : 0;
                     end(result);
                   });
  }
  trio.RunFor(absl::Seconds(10));
  // No timeout buys more than the 2 s for which a proposal is held, and one window.
  CHECK(trio.others.succeeded >= 50);
  CHECK(trio.others.refused == 150 - trio.others.succeeded);
  CHECK(trio.writes.refused == 20);
  CHECK(late == 0);
}

TEST_CASE("M-73: a session's refused opening holds up no write after the overload", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(40));
  const int follower = trio.leader % 3 + 1;
  trio.cluster.Crash(follower);
  trio.Start(follower, absl::Milliseconds(40));
  for (int write = 0; write < 2250; ++write, trio.RunFor(absl::Milliseconds(4))) {
    trio.NodeOf(trio.leader).Propose({.records = {"1"}}, trio.writes.Next());
    if (write == 1500) trio.Write(follower);
  }
  for (const int id : TimedTrio::kIds) trio.ThreadOf(id).SlowDown(absl::Microseconds(10));
  trio.NodeOf(follower).Write({.records = {"1"}}, trio.others.Next());
  trio.RunFor(absl::Milliseconds(1500));
  CHECK(trio.others.succeeded == 1);
}

TEST_CASE("M-73: an overloaded leader lets its followers catch up after all have stalled", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(120));
  trio.ThreadOf(trio.leader).SlowDown(absl::Milliseconds(40));
  trio.WriteEverywhere(absl::Milliseconds(20), absl::Seconds(8));
  for (const int id : TimedTrio::kIds) trio.ThreadOf(id).SlowDown(absl::Milliseconds(40));
  trio.WriteEverywhere(absl::Milliseconds(20), absl::Seconds(35));  // the lag is over 5 s
  trio.writes = {};
  trio.WriteEverywhere(absl::Milliseconds(20), absl::Seconds(5));
  CHECK(trio.writes.unknown == 0);
}

TEST_CASE("M-73: an overloaded leader leaves a much slower follower behind", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(40));
  trio.ThreadOf(trio.leader % 3 + 1).SlowDown(absl::Milliseconds(400));
  for (int write = 0; write < 1000; ++write, trio.RunFor(absl::Milliseconds(20))) trio.Write(trio.leader);
  CHECK(trio.writes.succeeded >= 500 * 8 / 10);
}

TEST_CASE("M-73: a patient caller doesn't make an overload by hasty ones end as unknown", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(20));
  for (int write = 0; write < 15 * 58; ++write, trio.RunFor(absl::Milliseconds(17))) {
    if (write % 58 == 0) trio.NodeOf(trio.leader).Write({.records = {"1"}}, trio.others.Next());
    trio.NodeOf(trio.leader).Write({.records = {"1"}, .timeout = absl::Milliseconds(500)}, trio.writes.Next());
  }
  CHECK(trio.writes.succeeded >= 750 * 3 / 4);
  CHECK(trio.writes.unknown < 870 / 20);
  CHECK(trio.others.succeeded == 15);
}

TEST_CASE("M-73: one slow record fails no hasty call that can wait for it", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(2));
  int calls = 0;
  trio.cost = [&calls](size_t records) { return ++calls / 3 == 50 ? 150 + records : records; };
  for (int write = 0; write < 200; ++write, trio.RunFor(absl::Milliseconds(10)))
    trio.NodeOf(trio.leader).Propose({.records = {"1"}, .timeout = absl::Milliseconds(500)}, trio.writes.Next());
  CHECK(trio.writes.succeeded == 200);
}

TEST_CASE("M-74: a member that restarts under load catches up before it is ready", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(40));
  const int id = trio.leader % 3 + 1;
  const auto write_for = [&](int seconds) {
    for (int write = 0; write < 25 * seconds; ++write, trio.RunFor(absl::Milliseconds(40))) trio.Write(trio.leader);
  };
  write_for(7);
  trio.ThreadOf(id).Recover();
  trio.cluster.Crash(id);
  trio.Start(id, absl::Milliseconds(40));
  write_for(10);
  CHECK_FALSE(trio.NodeOf(id).Describe().not_ready.empty());
  CHECK(trio.LeaderReports("voter_behind"));
  write_for(30);
  CHECK(trio.NodeOf(id).Describe().problems.empty());
  CHECK_FALSE(trio.LeaderReports("voter_behind"));
  trio.NodeOf(id).ReadBarrier(absl::Seconds(3), trio.others.Next());
  write_for(3);
  CHECK(trio.others.succeeded == 1);
  CHECK(trio.writes.succeeded >= 50 * 25 * 3 / 4);
}

TEST_CASE("M-74: a move to new members under load ends only when they have caught up", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(40));
  const absl::Duration every = absl::Milliseconds(41);
  trio.WriteEverywhere(every, absl::Seconds(8));
  std::vector<Voter> voters;
  while (voters.size() < 3) {
    const int id = trio.cluster.AddMember();
    trio.Start(id, absl::Milliseconds(40));
    voters.push_back({trio.cluster.At(id).key, {trio.cluster.At(id).endpoint}});
  }
  trio.NodeOf(1).SetVoters(
      voters, {.timeout = absl::Seconds(10 + 6 * 8)},
      [end = trio.others.Next()](const absl::Status& moved) { end(moved.ok() ? absl::StatusOr<int>(0) : moved); });
  for (; trio.others.open > 0; trio.RunFor(every)) trio.Write(trio.leader);
  REQUIRE(trio.others.succeeded == 1);
  CallEnds next;
  trio.NodeOf(4).ReadBarrier(absl::Seconds(3), next.Next());
  trio.RunFor(absl::Seconds(4));
  CHECK(next.succeeded == 1);
}

TEST_CASE("M-72: a slow leader hands over although hasty callers keep its lag short", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(5));
  trio.ThreadOf(trio.leader).SlowDown(absl::Milliseconds(40));
  for (int write = 0; write < 300; ++write, trio.RunFor(absl::Milliseconds(20)))
    trio.NodeOf(trio.leader).Write({.records = {"1"}, .timeout = absl::Milliseconds(500)}, trio.writes.Next());
  CHECK(trio.cluster.Leader() != trio.leader);
}

TEST_CASE("M-73: an overloaded quorum serves on after an election", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(40));
  trio.WriteEverywhere(absl::Milliseconds(4), absl::Seconds(7));
  trio.NodeOf(trio.leader).TransferLeadership(std::nullopt, absl::Seconds(5), nullptr);
  trio.writes = {};
  trio.WriteEverywhere(absl::Milliseconds(4), absl::Seconds(5));
  CHECK(trio.cluster.Leader() != trio.leader);
  CAPTURE(trio.writes.unknown);
  CHECK(trio.writes.succeeded >= 125 / 2);
}

TEST_CASE("M-73: repetitions, which cost nothing, don't widen the window", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(40));
  QuorumNode& leader = trio.NodeOf(trio.leader);
  SessionId session;
  leader.OpenSession(absl::Seconds(5), [&](absl::StatusOr<SessionId> opened) { session = opened.value(); });
  trio.RunFor(absl::Seconds(1));
  const auto propose = [&](uint64_t from, uint64_t to) {
    for (uint64_t sequence = from; sequence < to; ++sequence)
      leader.Propose({.records = {"1"}, .id = ProposalId{session, sequence, 0}}, trio.writes.Next());
  };
  propose(0, 30);
  trio.RunFor(absl::Seconds(10));
  propose(0, 30);
  trio.RunFor(absl::Milliseconds(100));
  REQUIRE(trio.writes.succeeded == 60);
  propose(30, 250);
  trio.RunFor(absl::Seconds(6));
  CHECK(trio.writes.succeeded >= 60 + kHoldMax / absl::Milliseconds(40));
  CHECK(trio.writes.unknown == 0);
}

TEST_CASE("M-161: too many reads are refused, and hold up neither writes nor the leader", "[quorum][overload]") {
  const absl::Duration cost = absl::Milliseconds(GENERATE(20, 150));
  TimedTrio trio(cost);
  const Epoch epoch = trio.NodeOf(trio.leader).Describe().epoch;
  const int64_t capacity = absl::Seconds(12) / cost;
  for (int read = 0; read < 2 * capacity; ++read, trio.RunFor(cost / 2)) {
    trio.Query();
    if (read % 40 == 0) trio.NodeOf(trio.leader).Write({{"1"}, {}, absl::Seconds(1)}, trio.writes.Next());
  }
  CHECK(trio.LeaderReports("overloaded"));
  CHECK(trio.others.succeeded >= capacity * 8 / 10);
  trio.RunFor(absl::Seconds(5));
  CHECK_FALSE(trio.LeaderReports("overloaded"));
  CHECK(trio.others.open == 0);
  CHECK(trio.writes.open + trio.writes.refused + trio.writes.unknown == 0);
  CHECK(trio.NodeOf(trio.leader).Describe().epoch == epoch);
}

TEST_CASE("M-161: a burst of reads that fits into their timeout succeeds", "[quorum][overload]") {
  TimedTrio trio(absl::Milliseconds(20));
  for (int read = 0; read < 200; ++read) trio.Query();
  trio.RunFor(absl::Seconds(5));
  CHECK(trio.others.succeeded == 200);
}

}  // namespace
}  // namespace quorate::quorum::overload
