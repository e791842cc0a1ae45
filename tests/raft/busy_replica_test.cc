// Replicas that are far behind in applying, and priorities that change: the rules, on bare cores.
#include <algorithm>
#include <functional>
#include <variant>
#include <vector>

#include "quorate/status.h"
#include "raft/apply_backlog.h"
#include "raft/running_cluster.h"
#include "raft/transfer.h"
#include "support/catch.h"

namespace quorate::raft {
namespace {

TEST_CASE("A backlog's lag is the time that committed records wait, however steadily others are applied") {
  const auto at = [](int ms) { return Instant() + absl::Milliseconds(ms); };
  ApplyBacklog backlog;
  CHECK_FALSE(backlog.Lacks(Offset(1)));
  backlog.Note(at(0), Offset(0), Offset(0), Offset(0));
  CHECK_FALSE(backlog.Replays());
  // Always one record behind, and never for long.
  for (int i = 1; i <= 100; ++i) backlog.Note(at(10 * i), Offset(i - 1), Offset(i), Offset(i));
  CHECK(backlog.Lag(at(1000)) == absl::Milliseconds(10));
  backlog.Note(at(1000), Offset(100), Offset(200), Offset(200));
  backlog.Note(at(1500), Offset(150), Offset(210), Offset(210));
  CHECK(backlog.Lag(at(1500)) == absl::Milliseconds(500));
  backlog.Note(at(2000), Offset(200), Offset(220), Offset(220));
  CHECK(backlog.Lag(at(2001)) == absl::Seconds(1));
  backlog.Note(at(2020), Offset(220), Offset(221), Offset(221));
  CHECK(backlog.Lag(at(2020)) == absl::Milliseconds(20));
  backlog.Note(at(2030), Offset(221), Offset(221), Offset(230));
  CHECK(backlog.Lag(at(9000)) == absl::ZeroDuration());
}

TEST_CASE("A replay ends with the log that the replica started with, or with what is left of it") {
  ApplyBacklog backlog;
  backlog.Note(Instant(), Offset(0), Offset(0), Offset(50));
  CHECK(backlog.Replays());
  backlog.Note(Instant(), Offset(30), Offset(40), Offset(40));
  CHECK(backlog.Replays());
  backlog.Note(Instant(), Offset(40), Offset(60), Offset(60));
  CHECK_FALSE(backlog.Replays());
}

TEST_CASE("successors: a busy one ranks last, unless it alone can win at once") {
  const Successor busy{.key = {NodeId(2), {}}, .durable_end = Offset(12), .busy = true, .sent_all = true};
  Successor ready{.key = {NodeId(3), {}}, .priority = 1, .durable_end = Offset(10)};
  const auto first = [&](Handover handover) { return RankSuccessors({busy, ready}, handover, Offset(10)).front(); };
  CHECK(first(Handover::kAtOnce) == busy.key);
  CHECK(first(Handover::kOnceCommitted) == ready.key);
  CHECK(first(Handover::kOnceCaughtUp) == ready.key);
  ready.sent_all = true;
  CHECK(first(Handover::kAtOnce) == ready.key);
  ready.priority = kPriorityNever;
  CHECK(first(Handover::kAtOnce) == busy.key);
}

TEST_CASE("successors: a voter that has been busy since its addition ranks after other busy ones") {
  const Successor newcomer{
      .key = {NodeId(2), {}}, .durable_end = Offset(12), .busy = true, .sent_all = true, .joined_busy = true};
  Successor older{.key = {NodeId(3), {}}, .durable_end = Offset(10), .busy = true};
  const auto first = [&] { return RankSuccessors({newcomer, older}, Handover::kAtOnce, Offset(10)).front(); };
  CHECK(first() == newcomer.key);
  older.sent_all = true;
  CHECK(first() == older.key);
}

// A node whose position was never noted is never busy, like one of release 0.3.
struct BackloggedCluster : RunningCluster {
  void MakeBusy(int id) {
    Do(id, [](EngineCore& core, Instant) { core.NoteApplied(Offset(0)); });
    RunFor(absl::Milliseconds(50));
  }
  void Prioritize(int id, uint8_t priority) {
    Do(id, [&](EngineCore& core, Instant now) { core.SetPriority(now, priority); });
    RunFor(absl::Milliseconds(10));
  }
  bool Elects(int id, absl::Duration within) {
    return RunUntil([&] { return Leader() == id; }, within) && violations().empty();
  }
};

TEST_CASE("A stuck leader hands over to a ready voter, and to a busy one if there is no other") {
  for (const bool all_busy : {false, true}) {
    BackloggedCluster c;
    const int leader = c.Leader();
    const int preferred = c.Follower();
    const int other = c.Follower(1);
    c.Prioritize(other, 1);
    c.MakeBusy(preferred);
    if (all_busy) c.MakeBusy(other);
    c.Do(leader, [](EngineCore& core, Instant now) { core.ApplyStalled(now, true); });
    CHECK(c.Elects(all_busy ? preferred : other, absl::Seconds(2)));
  }
}

TEST_CASE("A leader with priority 0 serves until a successor has applied its log", "[unmonitored]") {
  BackloggedCluster c;
  const int leader = c.Leader();
  const int first = c.Follower();
  const int second = c.Follower(1);
  c.MakeBusy(first);
  c.MakeBusy(second);
  c.Prioritize(leader, kPriorityNever);
  c.RunFor(absl::Seconds(2));
  REQUIRE(c.Leader() == leader);
  c.Do(second, [](EngineCore& core, Instant) { core.NoteApplied(core.high_watermark()); });
  CHECK(c.Elects(second, absl::Milliseconds(300)));
}

TEST_CASE("A transfer leaves a target that becomes busy, unless the caller named it; a shutdown always does") {
  for (const bool named : {false, true}) {
    BackloggedCluster c;
    const int leader = c.Leader();
    const int target = c.Follower();
    const int other = c.Follower(1);
    c.Prioritize(other, 1);
    c.disks().HoldDisk(target, true);
    REQUIRE(c.Propose(leader, "x").ok());
    c.RunFor(absl::Milliseconds(20));
    c.Transfer(leader, named ? std::make_optional(target) : std::nullopt);
    c.MakeBusy(target);
    c.disks().HoldDisk(target, false);
    c.RunFor(absl::Milliseconds(200));
    CHECK(c.Leader() == (named ? leader : other));
    if (!named) continue;
    c.Do(leader, [](EngineCore& core, Instant now) { core.Resign(now, /*shutting_down=*/true); });
    CHECK(c.Elects(other, absl::Milliseconds(100)));
  }
}

TEST_CASE("A busy leader transfers to a busy voter without waiting") {
  BackloggedCluster c;
  const int leader = c.Leader();
  const int target = c.Follower();
  c.MakeBusy(target);
  c.MakeBusy(leader);
  c.Transfer(leader, target);
  CHECK(c.Elects(target, absl::Milliseconds(100)));
}

TEST_CASE("A voter stops campaigning when its priority becomes 0, and starts again when it rises") {
  BackloggedCluster c;
  const int leader = c.Leader();
  const int left = c.Follower();
  c.Crash(c.Follower(1));
  c.Crash(leader);
  const auto campaigns = [&] { return c.core(left).role() == ReplicaRole::kProspective; };
  REQUIRE(c.RunUntil(campaigns, absl::Seconds(5)));
  c.Prioritize(left, kPriorityNever);
  CHECK_FALSE(c.RunUntil(campaigns, absl::Seconds(1)));
  c.Prioritize(left, 1);
  CHECK(c.RunUntil(campaigns, absl::Seconds(1)));
}

// Commits a record every 50 ms until another node leads, for at most `limit`, and returns the time. The state machines
// of the `slow` nodes trail by a second.
absl::Duration LeadWhileSlow(CoreCluster& c, const std::vector<int>& slow, absl::Duration limit) {
  const int leader = c.Leader();
  const Instant began = c.now();
  const Offset start = c.core(leader).high_watermark();
  while (c.Leader() == leader && c.now() - began < limit) {
    c.Propose(leader, "x").IgnoreError();
    for (const int id : slow) {
      c.Do(id, [&](EngineCore& core, Instant) { core.NoteApplied(std::max(start, core.high_watermark() - 20)); });
    }
    c.RunFor(absl::Milliseconds(50));
  }
  return c.now() - began;
}

TEST_CASE("M-72: a slow leader hands over to a ready voter, and waits longer the next time") {
  BackloggedCluster c;
  const int leader = c.Leader();
  const int also_slow = c.Follower();
  const int ready = c.Follower(1);
  c.Prioritize(ready, 1);
  for (const absl::Duration patience : {absl::Seconds(3), absl::Seconds(12)}) {
    const absl::Duration took = LeadWhileSlow(c, {leader, also_slow}, absl::Seconds(20));
    CHECK(took > patience);
    CHECK(took < patience + absl::Seconds(2));
    REQUIRE(c.Elects(ready, absl::Milliseconds(100)));
    c.RunFor(absl::Milliseconds(100));
    c.Do(leader, [](EngineCore& core, Instant) { core.NoteApplied(core.high_watermark()); });
    c.Transfer(ready, leader);
    REQUIRE(c.Elects(leader, absl::Seconds(1)));
    c.RunFor(absl::Milliseconds(300));  // after a shorter pause, the old lag would still count
  }
}

TEST_CASE("M-72: a hand-over that has helped resets the patience") {
  BackloggedCluster c;
  const int leader = c.Leader();
  for (int turn = 0; turn < 3; ++turn) {
    CHECK(LeadWhileSlow(c, {leader}, absl::Seconds(20)) < absl::Seconds(5));
    c.RunFor(absl::Seconds(8));
    const int successor = c.Leader();
    c.Do(leader, [](EngineCore& core, Instant) { core.NoteApplied(core.high_watermark()); });
    c.Transfer(successor, leader);
    REQUIRE(c.Elects(leader, absl::Seconds(1)));
    c.RunFor(absl::Milliseconds(300));
  }
}

TEST_CASE("M-72: a ready voter stays the successor when the leader records its directory", "[unmonitored]") {
  CoreCluster c({});
  for (const int id : {1, 2, 3}) {
    for (Voter& voter : c.config(id).initial_voters) voter.key.directory = DirectoryId();
  }
  int ready = 0;
  Instant asks_from = Instant::Infinite();
  c.filter = [&](const Message& message) {
    return !std::holds_alternative<VoterChangeRequest>(message.body) ||
           (message.from.id == NodeId(ready) && c.now() >= asks_from);
  };
  c.StartAll();
  REQUIRE(c.RunUntil([&] { return c.Settled(); }, absl::Seconds(15)));
  const int leader = c.Leader();
  const int also_slow = leader % 3 + 1;
  ready = also_slow % 3 + 1;
  const auto is_recorded = [&] { return std::ranges::count(c.core(ready).voters(), c.key(ready), &Voter::key) == 1; };
  REQUIRE_FALSE(is_recorded());
  asks_from = c.now() + absl::Seconds(2);
  CHECK(LeadWhileSlow(c, {leader, also_slow}, absl::Seconds(20)) < absl::Seconds(5));
  CHECK(is_recorded());
  CHECK(c.RunUntil([&] { return c.Leader() == ready; }, absl::Milliseconds(100)));
}

// Restarts each node with the changed configuration.
void Reconfigure(BackloggedCluster& c, const std::function<void(EngineConfig&)>& change) {
  for (const int id : {1, 2, 3}) {
    c.Crash(id);
    change(c.config(id));
    c.Start(id);
  }
  REQUIRE(c.RunUntil([&] { return c.Settled(); }, absl::Seconds(10)));
}

TEST_CASE("A core's clock goes on if time that it has counted is reported as lost") {
  absl::Duration lost;
  BackloggedCluster c;
  Reconfigure(c, [&](EngineConfig& config) { config.time_lost = [&] { return lost; }; });
  c.RunFor(absl::Seconds(30));
  lost = absl::Seconds(20);
  const int leader = c.Leader();
  const Epoch epoch = c.core(leader).epoch();
  c.Pause(leader);  // no connection breaks, so only a timer can notice
  CHECK(c.RunUntil([&] { return c.core(leader % 3 + 1).epoch() > epoch; }, absl::Seconds(5)));
}

TEST_CASE("M-72: a slow leader stays if no voter would do better") {
  BackloggedCluster c;
  const int other = c.Follower(1);
  std::vector<int> slow = {c.Leader(), c.Follower()};
  SECTION("all are slow") { slow.push_back(other); }
  SECTION("the fast one must not lead") { c.Prioritize(other, kPriorityNever); }
  SECTION("the fast one stores nothing") { c.disks().HoldDisk(other, true); }
  CHECK(LeadWhileSlow(c, slow, absl::Seconds(10)) >= absl::Seconds(10));
}

}  // namespace
}  // namespace quorate::raft
