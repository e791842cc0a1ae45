// Tests the calls that work on any member. `quorate-sim --writers` and tests/processes/operations/any_member.py add
// random faults.
#include <algorithm>
#include <coroutine>
#include <exception>
#include <memory>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/message_kinds.h"
#include "quorate/awaitable.h"
#include "quorate/status.h"
#include "quorum/context/side_link.h"
#include "quorum/quorum_cluster.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

using matchers::Contains;

// An application's transport, which can lose or repeat the side messages.
class SideFaults final : public Transport {
 public:
  struct Rules {
    bool loses_answers = false;
    std::vector<Task> repetitions;  // of those sent so far
  };

  SideFaults(std::unique_ptr<Transport> inner, Rules* rules) : inner_(std::move(inner)), rules_(rules) {}
  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
    return inner_->Start(identity, handler);
  }
  void SetPeer(NodeId peer, const Endpoint& endpoint) override { inner_->SetPeer(peer, endpoint); }
  void ForgetPeer(NodeId peer) override { inner_->ForgetPeer(peer); }
  void Send(Message message) override {
    const bool is_side = IsSideMessage(message.body);
    if (is_side && message.IsResponse() && rules_->loses_answers) return;
    if (is_side) rules_->repetitions.emplace_back([this, message] { inner_->Send(message); });
    inner_->Send(std::move(message));
  }
  void Stop() override { inner_->Stop(); }

 private:
  const std::unique_ptr<Transport> inner_;
  Rules* const rules_;
};

class ShiftedWall final : public Clock {
 public:
  Instant Now() override { return base->Now(); }
  absl::Time WallNow() override { return base->WallNow() + shift; }

  Clock* base = nullptr;
  absl::Duration shift;
};

// These outlive the nodes.
struct AnyMemberSettings {
  SideFaults::Rules rules;
  std::map<int, ShiftedWall> walls;
  uint32_t sessions_max = 100;
  bool has_digest = true;
  bool on_disk = false;
  int validations = 0;
  std::string invalid = "bad";
};

class AnyMemberCluster : public AnyMemberSettings, public QuorumCluster {
 public:
  AnyMemberCluster() : QuorumCluster(3) {
    wrap_transport = [this](std::unique_ptr<Transport> inner) {
      return std::make_unique<SideFaults>(std::move(inner), &rules);
    };
    adjust = [this](QuorumOptions& options) {
      options.sessions_max = sessions_max;
      for (Voter& voter : options.initial_voters) voter.key.directory = DirectoryId();
      options.validate = [this](absl::string_view record) {
        ++validations;
        if (record.empty()) throw std::runtime_error("it is empty");
        return record == invalid ? absl::InternalError("it is no number") : absl::OkStatus();
      };
      if (!has_digest) return;
      options.digest = [this, id = options.self.id.value()] {
        if (At(id).machine->sum < 0) throw std::runtime_error("it is negative");
        return absl::StrCat(At(id).machine->sum);
      };
    };
    adjust_dependencies = [this](Member& member, QuorumDependencies& dependencies) {
      ShiftedWall& wall = walls[member.key.id.value()];
      wall.base = std::exchange(dependencies.clock, &wall);
      if (!on_disk) return;
      member.database = std::make_unique<testing::simulator::SimulatedDatabase>(member.machine.get(), &member.files,
                                                                                "/database", [] { return Offset(); });
      dependencies.state_machine = nullptr;
      dependencies.disk_state_machine = member.database.get();
      dependencies.checkpoint_directory = "/checkpoints";
      dependencies.files = &member.files;
    };
  }

  // Member 1 leads.
  void Found() {
    StartAll();
    Pass(absl::Seconds(2));
    REQUIRE(Transfer(AwaitLeader(), NodeId(1)).ok());
    Pass(absl::Seconds(1));
  }
  void Pass(absl::Duration time) {
    Await([] { return false; }, time);
  }
  template <typename Result, typename Call>
  Result Finish(Call call) {
    const auto result = std::make_shared<std::optional<Result>>();
    call([result](Result given) { *result = std::move(given); });
    REQUIRE(Await([&] { return result->has_value(); }, absl::Minutes(1)));
    return **result;
  }
  absl::StatusOr<Proposed> Write(int id, const std::string& record, const std::function<void()>& meanwhile = nullptr) {
    return Finish<absl::StatusOr<Proposed>>([&](auto done) {
      At(id).node->Write({.records = {record}}, done);
      if (meanwhile) meanwhile();
    });
  }
  absl::Status Set(int at, const std::vector<int>& ids, VoterChangeOptions options = {}) {
    std::vector<Voter> voters;
    for (const int id : ids) voters.push_back({{NodeId(id)}, {At(id).endpoint}});
    return Finish<absl::Status>([&](auto done) { At(at).node->SetVoters(voters, options, done); });
  }
  absl::StatusOr<ReplicaComparison> Compare(int at) {
    return Finish<absl::StatusOr<ReplicaComparison>>(
        [&](auto done) { At(at).node->CompareReplicas(absl::Seconds(6), done); });
  }
};

std::string VerdictOn(const absl::Status& status) {
  return absl::StrCat(ToString(ReasonOf(status)), " ", ToString(OutcomeOf(status)), ": ", status.message());
}

TEST_CASE("Write works on every member and on an observer, before a leader is known", "[quorum]") {
  AnyMemberCluster cluster;
  cluster.AddMember();
  cluster.StartAll();
  for (int id = 1; id <= 4; ++id) {
    CHECK(cluster.Write(id, "1").value().results == std::vector{absl::StrCat(id)});
    CHECK(cluster.At(id).machine->sum == id);
  }
}

TEST_CASE("The first write works after a restart with one member down", "[quorum]") {
  AnyMemberCluster cluster;
  cluster.Found();
  cluster.CrashAll();
  REQUIRE(cluster.Start(1).ok());
  CHECK_THAT(VerdictOn(cluster.Write(1, "1").status()), Contains("not_applied") && Contains("no leader"));
  REQUIRE(cluster.Start(2).ok());
  for (const int id : {1, 2}) CHECK(cluster.Write(id, "1").value().results == std::vector{absl::StrCat(id)});
}

TEST_CASE("M-110: a write whose answer is lost is applied once", "[quorum]") {
  AnyMemberCluster cluster;
  cluster.sessions_max = 1;
  cluster.Found();
  REQUIRE(cluster.Write(2, "1").ok());
  const auto write = [&](const std::function<void()>& fault) {
    cluster.rules.loses_answers = true;
    return cluster.Write(2, "10", [&] {
      REQUIRE(cluster.Await([&] { return cluster.At(2).machine->sum == 11; }));
      cluster.Pass(absl::Milliseconds(10));
      fault();
      cluster.rules.loses_answers = false;
    });
  };
  SECTION("the leader dies") {
    CHECK(write([&] { cluster.Crash(1); }).value().results.front() == "11");
  }
  SECTION("the session expires") {
    CHECK_THAT(VerdictOn(write([&] { REQUIRE(cluster.Write(1, "0").ok()); }).status()),
               Contains("session_expired unknown"));
  }
  SECTION("the repetition is invalid") {
    CHECK_THAT(VerdictOn(write([&] { cluster.invalid = "10"; }).status()), Contains("invalid_argument unknown"));
  }
  CHECK(cluster.Write(2, "100").value().results.front() == "111");
}

TEST_CASE("A member's write survives the eviction of its session", "[quorum]") {
  AnyMemberCluster cluster;
  cluster.sessions_max = 1;
  cluster.Found();
  for (const int id : {1, 2, 1, 2}) CHECK(cluster.Write(id, "1").ok());
  CHECK(cluster.At(2).machine->sum == 4);
}

TEST_CASE("Waiting writes share proposals, and each keeps its result and its refusal", "[quorum]") {
  AnyMemberCluster cluster;
  const int id = GENERATE(1, 2);
  cluster.Found();
  for (int i = 0; i < 100; ++i) REQUIRE(cluster.Write(id, "0").ok());
  cluster.validations = 0;
  std::set<std::string> ends;
  for (int i = 0; i <= 40; ++i) {
    cluster.At(id).node->Write({.records = {i == 20 ? "bad" : "1"}},
                               [&ends, i](const absl::StatusOr<Proposed>& written) {
                                 CHECK(written.ok() == (i != 20));
                                 ends.insert(written.ok() ? written->results.at(0) : VerdictOn(written.status()));
                               });
  }
  REQUIRE(cluster.Await([&] { return ends.size() == 41; }));
  CHECK(cluster.At(id).machine->sum == 40);
  CHECK_THAT(*ends.rbegin(), Contains("invalid_argument not_applied"));
  // Only a shared proposal is judged again, in its parts.
  CHECK(cluster.validations > 41);
}

TEST_CASE("A write repeats a leader's refusal, and ends as not applied", "[quorum]") {
  AnyMemberCluster cluster;
  cluster.adjust = [adjust = cluster.adjust](QuorumOptions& options) {
    adjust(options);
    options.pending_bytes_max = 8u << 20;
  };
  cluster.Found();
  const int id = GENERATE(1, 2);
  REQUIRE(cluster.Write(id, "1").ok());
  for (const int voter : {1, 2, 3}) cluster.At(voter).threads.Keep("quorate-log");
  for (int i = 0; i < 8; ++i) cluster.At(1).node->Propose({.records = {std::string((1u << 20) - 5, '0')}}, nullptr);
  const auto refused = cluster.Finish<absl::StatusOr<Proposed>>(
      [&](auto done) { cluster.At(id).node->Write({.records = {"10"}, .timeout = absl::Milliseconds(100)}, done); });
  CHECK_THAT(VerdictOn(refused.status()), Contains("deadline_exceeded not_applied"));
  // The leader's own write waits for its log, and so meets no refusal.
  if (id == 2) CHECK_THAT(VerdictOn(refused.status()), Contains("is full"));
  const auto written = cluster.Write(id, "100", [&] {
    cluster.Pass(absl::Milliseconds(50));
    for (const int voter : {1, 2, 3}) cluster.At(voter).threads.LetGo();
  });
  CHECK(written.value_or(Proposed()).results == std::vector<std::string>{"101"});
}

TEST_CASE("M-111: validate refuses a record whichever way it comes, and a late copy stays refused", "[quorum]") {
  AnyMemberCluster cluster;
  cluster.invalid = "7";
  cluster.Found();
  for (const absl::Status& refused :
       {cluster.Propose(1, {"1", "7"}).status(), cluster.Write(1, "7").status(), cluster.Write(2, "7").status()})
    CHECK_THAT(VerdictOn(refused), Contains("invalid_argument not_applied") && Contains("no number"));
  CHECK_THAT(VerdictOn(cluster.Write(3, "").status()), Contains("threw it is empty"));
  cluster.invalid = "bad";
  for (Task& repeat : std::exchange(cluster.rules.repetitions, {})) std::move(repeat)();
  CHECK(cluster.Write(2, "1").value().results.front() == "1");
}

TEST_CASE("A failed Apply names its offsets, and a corrected one goes on", "[quorum]") {
  AnyMemberCluster cluster;
  cluster.Found();
  const int64_t next = cluster.Write(2, "1").value().base_offset.value() + 1;
  for (int id = 1; id <= 3; ++id) cluster.At(id).machine->fails_at = "0";
  CHECK_THAT(VerdictOn(cluster.Write(2, "0").status()), Contains("halted unknown") &&
                                                            Contains(absl::StrCat("offsets ", next, "..", next)) &&
                                                            Contains("passes over it"));
  cluster.CrashAll();
  cluster.StartAll();
  CHECK(cluster.Write(2, "1").value().results.front() == "2");
}

TEST_CASE("An orderly stop completes the writes under way", "[quorum]") {
  AnyMemberCluster cluster;
  cluster.Found();
  const int id = GENERATE(1, 2);
  REQUIRE(cluster.Write(id, "1").ok());
  cluster.At(id).node->Write({.records = {"1"}}, nullptr);  // the next one waits behind it
  CHECK(cluster.Write(id, "1", [&] { cluster.At(id).node->ShutdownAsync(absl::Seconds(1), nullptr); }).ok());
  CHECK_THAT(VerdictOn(cluster.Write(id, "1").status()), Contains("shutting_down not_applied"));
}

TEST_CASE("M-112: the time follows the majority's clocks, and never falls", "[quorum][slow]") {
  AnyMemberCluster cluster;
  cluster.on_disk = GENERATE(false, true);
  cluster.walls[1].shift = GENERATE(-1, 1) * absl::Hours(10'000);
  cluster.Found();
  REQUIRE(cluster.Write(2, "1").ok());
  const absl::Time time = cluster.At(2).machine->last_time;
  CHECK(absl::AbsDuration(time - cluster.clock().WallNow()) < absl::Seconds(1));
  for (int restarts = 0; restarts < 2; ++restarts) {
    REQUIRE((cluster.Transfer(cluster.AwaitLeader(), std::nullopt).ok() && cluster.Read(2).ok() &&
             cluster.TakeSnapshot(2).ok()));
    cluster.CrashAll();
    for (auto& [id, wall] : cluster.walls) wall.shift = -absl::Hours(1);
    cluster.StartAll();
    for (int id = 1; id <= 3; ++id) {
      REQUIRE(cluster.Write(id, "1").ok());
      CHECK(cluster.At(id).machine->last_time == time);
    }
  }
}

TEST_CASE("M-112: the first record after an outage waits for the voters' clocks", "[quorum][clocks]") {
  AnyMemberCluster cluster;
  cluster.Found();
  REQUIRE(cluster.Write(2, "1").ok());
  const absl::Time before = cluster.clock().WallNow();
  cluster.CrashAll();
  cluster.Pass(absl::Hours(1));
  cluster.rules.loses_answers = true;
  cluster.StartAll();
  const int leader = cluster.AwaitLeader();
  for (int call = 0; call < 3; ++call)
    CHECK(OutcomeOf(cluster.Propose(leader, {"1"}).status()) == Outcome::kNotApplied);
  cluster.rules.loses_answers = false;
  REQUIRE(cluster.Propose(leader, {"1"}).ok());
  CHECK(cluster.At(leader).machine->last_time >= before + absl::Hours(1));
}

TEST_CASE("M-112: a record that is written while a sole member grows has the present time", "[quorum][clocks]") {
  AnyMemberCluster cluster;
  cluster.Found();
  REQUIRE(cluster.Set(1, {1}).ok());
  cluster.CrashAll();
  REQUIRE(cluster.Start(1).ok());
  REQUIRE(cluster.Write(1, "1").ok());
  const int second = cluster.AddMember();
  REQUIRE(cluster.Start(second).ok());
  cluster.Pass(absl::Seconds(30));
  cluster.At(1).node->AddVoter({cluster.At(second).key, {cluster.At(second).endpoint}}, {}, nullptr);
  REQUIRE(cluster.Await([&] { return VotersOf(cluster, 1).size() == 2; }));
  const absl::Time called = cluster.clock().WallNow();
  REQUIRE(cluster.Write(1, "1").ok());
  CHECK(absl::AbsDuration(cluster.At(1).machine->last_time - called) < absl::Milliseconds(100));
}

TEST_CASE("A comparison names the member that differs, and those that it lacks", "[quorum]") {
  AnyMemberCluster cluster;
  cluster.Found();
  REQUIRE(cluster.Write(3, "5").ok());
  CHECK(cluster.Compare(2).value().AllAgree());
  cluster.At(3).machine->sum = 6;
  CHECK(cluster.Compare(2).value().Differing() == std::vector{NodeId(3)});
  CHECK(cluster.Await([&] { return cluster.CountLogged(3, "replica_differs") > 0; }));
  cluster.Crash(1);
  CHECK(cluster.Compare(2).value().Differing() == std::vector{NodeId(2), NodeId(3)});
  cluster.At(3).machine->sum = -1;
  CHECK_THAT(cluster.Compare(2).value().ToString(),
             Contains("node 1: not compared") && Contains("threw it is negative") && Contains("not all"));
  const std::vector<HealthProblem> problems = cluster.At(2).node->Describe().problems;
  CHECK(std::ranges::count(problems, std::string("replica_differs"), &HealthProblem::kind) == 1);
  CHECK(cluster.Write(3, "1").ok());
}

TEST_CASE("Without a digest, the members compare their snapshots", "[quorum]") {
  AnyMemberCluster cluster;
  cluster.has_digest = false;
  cluster.Found();
  REQUIRE(cluster.Write(3, "5").ok());
  CHECK(cluster.Compare(2).value().AllAgree());
  cluster.At(3).machine->applied.back() = "6";
  CHECK(cluster.Compare(2).value().Differing() == std::vector{NodeId(3)});
}

TEST_CASE("M-113: SetVoters replaces a dead voter and the leader, and the retired stay out", "[quorum][slow]") {
  AnyMemberCluster cluster;
  cluster.Found();
  cluster.Crash(3);
  REQUIRE(cluster.Start(cluster.AddMember()).ok());
  cluster.AddMember();
  const VoterChangeOptions brief{.timeout = absl::Seconds(3)};
  CHECK_THAT(VerdictOn(cluster.Set(2, {2, 4, 5}, brief)), Contains("not_applied: node 5 doesn't fetch"));
  CHECK_THAT(VerdictOn(cluster.Set(2, {2, 3}, brief)), Contains("unsafe_change not_applied"));
  CHECK(ReasonOf(cluster.Set(2, {})) == Reason::kInvalidArgument);
  CHECK(ReasonOf(cluster.Set(2, {2, 2})) == Reason::kInvalidArgument);
  CHECK(cluster.Set(2, {2, 4}, {.dry_run = true}).ok());
  CHECK(VotersOf(cluster, 1) == std::vector{1, 2, 3});
  REQUIRE(cluster.Start(5).ok());
  for (const int at : {GENERATE(1, 5), 2}) REQUIRE(cluster.Set(at, {2, 4, 5}) == absl::OkStatus());
  // Member 2 leads with the old list, which names member 3.
  REQUIRE(cluster.Transfer(cluster.AwaitLeader(), NodeId(2)).ok());
  for (const int wiped : {3, 2}) {
    const std::vector<Voter> list = cluster.At(wiped).initial_voters;
    cluster.Crash(wiped);
    cluster.ReplaceDisk(wiped);
    cluster.At(wiped).initial_voters = list;
    REQUIRE(cluster.Start(wiped).ok());
    cluster.Pass(absl::Seconds(10));
    CHECK(VotersOf(cluster, 4) == std::vector{2, 4, 5});
  }
  CHECK(cluster.At(2).node->Describe().is_voter);
  CHECK(cluster.CountLogged(2, "members_outdated") > 0);
  CHECK_THAT(cluster.At(3).node->Describe().not_ready, Contains("SetMembers"));
  REQUIRE(cluster.Set(3, {1, 2, 3}) == absl::OkStatus());
  CHECK(VotersOf(cluster, cluster.AwaitLeader()) == std::vector{1, 2, 3});
}

TEST_CASE("M-113: SetVoters doesn't count a voter that has just died", "[quorum]") {
  AnyMemberCluster cluster;
  cluster.Found();
  cluster.Crash(3);
  CHECK(ReasonOf(cluster.Set(1, {1, 3}, {.timeout = absl::Seconds(3)})) == Reason::kUnsafeChange);
  CHECK(VotersOf(cluster, 1) == std::vector{1, 2, 3});
  CHECK(cluster.Write(2, "1").ok());
}

TEST_CASE("RemoveVoter takes a bare id, also of a voter that never started", "[quorum]") {
  AnyMemberCluster cluster;
  cluster.adjust = [adjust = cluster.adjust](QuorumOptions& options) {
    adjust(options);
    options.founding = Founding::kMajority;
  };
  for (int id = GENERATE(2, 3); id > 0; --id) REQUIRE(cluster.Start(id).ok());
  cluster.Pass(absl::Seconds(10));
  CHECK(ReasonOf(cluster.RemoveVoter(cluster.AwaitLeader(), {NodeId(9)})) == Reason::kVoterNotFound);
  for (int calls = 0; calls < 2; ++calls) {
    CHECK(cluster.RemoveVoter(cluster.AwaitLeader(), {NodeId(3)}) == absl::OkStatus());
    cluster.Pass(absl::Seconds(1));
  }
  CHECK(VotersOf(cluster, 1) == std::vector{1, 2});
}

struct DetachedCoroutine {
  struct promise_type {
    DetachedCoroutine get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::terminate(); }
  };
};

DetachedCoroutine AwaitTwoWrites(QuorumNode* node, std::string* total) {
  const int writes = co_await Awaitable<int>([](auto done) { std::move(done)(2); });
  for (int i = 0; i < writes; ++i) {
    const auto written = co_await Awaitable<absl::StatusOr<Proposed>>(
        [&](auto done) { node->Write({.records = {"4"}}, std::move(done)); });
    *total = written.ok() ? written->results.front() : "failed";
  }
}

TEST_CASE("A coroutine awaits calls that end later or at once", "[quorum]") {
  std::string total;
  AnyMemberCluster cluster;
  cluster.Found();
  AwaitTwoWrites(cluster.At(2).node.get(), &total);
  CHECK(cluster.Await([&] { return total == "8"; }));
}

}  // namespace

}  // namespace quorate::quorum
