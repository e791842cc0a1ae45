// Tests StateMachine::NextScheduledRecord, and the last report of a leadership.
#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "quorum/context/side_link.h"
#include "quorum/quorum_cluster.h"
#include "quorum/state/apply/local_call.h"
#include "support/catch.h"

namespace quorate::quorum::scheduled_records_test {
namespace {

using matchers::Contains;

struct AlarmFaults {
  bool throws = false;
  bool is_invalid = false;
  bool refuses = false;
  bool ignores = false;
  absl::Duration clock_shift;
};

// A number sets an alarm so many microseconds after its record's time.
struct Alarms final : StateMachine {
  Alarms(const AlarmFaults* wanted, Adder* told) : faults(wanted), adder(told) {}

  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      if (int64_t delay = 0; absl::SimpleAtoi(record.data, &delay)) {
        due.insert(record.time + absl::Microseconds(delay));
        continue;
      }
      ++ticks;
      if (faults->refuses) *record.refusal = absl::InternalError("no ticks today");
      for (; !faults->refuses && !faults->ignores && !due.empty() && *due.begin() <= record.time;
           due.erase(due.begin()))
        lateness.push_back(record.time - *due.begin());
    }
    return absl::OkStatus();
  }
  absl::StatusOr<std::optional<ScheduledRecord>> NextScheduledRecord() override {
    ++questions;
    CHECK(LocalCall::RunsFor(this));
    if (faults->throws) throw std::runtime_error("no answer today");
    if (due.empty()) return std::nullopt;
    return ScheduledRecord{.time = *due.begin(), .data = "tick"};
  }
  void OnLeadership(const Leadership& leadership) override { adder->OnLeadership(leadership); }

  const AlarmFaults* faults;
  Adder* adder;  // tells the cluster who leads
  std::multiset<absl::Time> due;
  std::vector<absl::Duration> lateness;
  int ticks = 0;
  int questions = 0;
};

// These outlive the nodes.
struct AlarmParts : AlarmFaults, Clock {
  Instant Now() override { return base->Now(); }
  absl::Time WallNow() override { return base->WallNow() + clock_shift; }

  Clock* base = nullptr;
  std::map<int, std::unique_ptr<Alarms>> alarms;
};

class AlarmCluster : public AlarmParts, public QuorumCluster {
 public:
  // Member 1 leads.
  AlarmCluster() : QuorumCluster(3) {
    adjust = [this](QuorumOptions& options) {
      options.validate = [this](absl::string_view record) {
        return is_invalid && record == "tick" ? absl::InternalError("what is a tick?") : absl::OkStatus();
      };
    };
    adjust_dependencies = [this](Member& member, QuorumDependencies& dependencies) {
      base = std::exchange(dependencies.clock, this);
      dependencies.state_machine =
          (alarms[member.key.id.value()] = std::make_unique<Alarms>(this, member.machine.get())).get();
    };
    StartAll();
    Pass(absl::Seconds(2));
    REQUIRE(Transfer(AwaitLeader(), NodeId(1)).ok());
    Pass(absl::Seconds(1));
  }

  void Pass(absl::Duration time) {
    Await([] { return false; }, time);
  }
  void SetAlarm(absl::Duration delay) { REQUIRE(Propose(1, {absl::StrCat(absl::ToInt64Microseconds(delay))}).ok()); }
  std::string TimerProblem(int id) {
    for (const HealthProblem& problem : At(id).node->Describe().problems) {
      if (problem.kind == "timer_failing") return problem.message;
    }
    return "";
  }
};

TEST_CASE("The leader writes one scheduled record for each timer, when its time has come", "[quorum][scheduled]") {
  AlarmCluster cluster;
  const int asked_follower = cluster.alarms[2]->questions;
  cluster.SetAlarm(absl::Seconds(30));
  cluster.SetAlarm(absl::Microseconds(2'000'500));
  cluster.Pass(absl::Minutes(1));
  for (const int id : {1, 2, 3}) {
    const Alarms& alarms = *cluster.alarms[id];
    CHECK(alarms.ticks == 2);
    REQUIRE(alarms.lateness.size() == 2);
    CHECK(std::ranges::max(alarms.lateness) <= absl::Milliseconds(2));
  }
  CHECK(cluster.alarms[2]->questions == asked_follower);
}

TEST_CASE("M-116: a timer outlives its leader, and a stop of all members", "[quorum][scheduled]") {
  AlarmCluster cluster;
  cluster.SetAlarm(absl::Seconds(10));
  SECTION("a crash") { cluster.Crash(1); }
  SECTION("a hand-over") { REQUIRE(cluster.Transfer(1, NodeId(3)).ok()); }
  SECTION("a cut") { cluster.Isolate(1, true); }
  SECTION("an outage") {
    cluster.CrashAll();
    cluster.Pass(absl::Minutes(1));
    cluster.StartAll();
  }
  cluster.Pass(absl::Seconds(20));
  CHECK(cluster.alarms[2]->lateness.size() == 1);
  CHECK(cluster.alarms[2]->ticks == 1);
}

TEST_CASE("A timer follows the clocks when they jump", "[quorum][scheduled]") {
  AlarmCluster cluster;
  cluster.SetAlarm(absl::Hours(1));
  cluster.clock_shift = absl::Hours(2);
  cluster.Pass(absl::Seconds(15));  // the leader reads the others' clocks every 10 s
  CHECK(cluster.alarms[2]->lateness.size() == 1);
}

TEST_CASE("A timer that its record doesn't move is written at most every 10 ms", "[quorum][scheduled]") {
  AlarmCluster cluster;
  cluster.ignores = true;
  cluster.SetAlarm(absl::ZeroDuration());
  cluster.Pass(absl::Seconds(1));
  CHECK(cluster.alarms[1]->ticks > 50);
  CHECK(cluster.alarms[1]->ticks <= 101);
  CHECK(cluster.TimerProblem(1).empty());
  cluster.Pass(absl::Seconds(20));
  CHECK_THAT(cluster.TimerProblem(1), Contains("still due"));
  cluster.ignores = false;
  cluster.Pass(absl::Seconds(1));
  CHECK(cluster.TimerProblem(1).empty());
}

TEST_CASE("Timers that wait for the clocks to reach the log's time are a problem", "[quorum][scheduled]") {
  AlarmCluster cluster;
  for (const absl::Duration shift : {absl::Minutes(3), absl::ZeroDuration()}) {
    cluster.clock_shift = shift;
    cluster.Pass(absl::Seconds(15));
    cluster.SetAlarm(absl::Milliseconds(300));
    cluster.Pass(absl::Seconds(1));
  }
  CHECK_THAT(cluster.TimerProblem(1), Contains("ahead of the leader's clock"));
  cluster.Pass(absl::Minutes(3));
  CHECK(cluster.TimerProblem(1).empty());
  CHECK(cluster.alarms[2]->lateness.size() == 2);
}

TEST_CASE("A timer that fails is a problem, halts nothing, and is tried each second", "[quorum][scheduled]") {
  const auto [fault, cause] = GENERATE(std::pair(&AlarmFaults::throws, "no answer today"),
                                       std::pair(&AlarmFaults::is_invalid, "what is a tick?"),
                                       std::pair(&AlarmFaults::refuses, "no ticks today"));
  AlarmCluster cluster;
  cluster.*fault = true;
  const int asked = cluster.alarms[1]->questions;
  cluster.SetAlarm(absl::ZeroDuration());
  cluster.Pass(absl::Seconds(5));
  CHECK_THAT(cluster.TimerProblem(1), Contains(cause));
  CHECK(cluster.At(1).fault.ok());
  CHECK(cluster.alarms[1]->ticks <= 6);
  CHECK(cluster.alarms[1]->questions - asked <= 12);

  SECTION("until it works") {
    cluster.*fault = false;
    cluster.Pass(absl::Seconds(2));
    CHECK(cluster.alarms[2]->lateness.size() == 1);
  }
  SECTION("until another member leads") {
    REQUIRE(cluster.Transfer(1, NodeId(2)).ok());
    cluster.Pass(absl::Seconds(2));
    CHECK_THAT(cluster.TimerProblem(2), Contains(cause));
  }
  CHECK(cluster.TimerProblem(1).empty());
}

TEST_CASE("A leader that stops says last that it doesn't lead", "[quorum][scheduled]") {
  QuorumCluster cluster(GENERATE(1, 3));
  cluster.StartAll();
  QuorumCluster::Member& leader = cluster.At(cluster.AwaitLeader());
  bool watcher_leads = false;
  leader.node->WatchLeadership([&](const Leadership& leadership) { watcher_leads = leadership.is_self; });
  REQUIRE(cluster.Await([&] { return watcher_leads && leader.machine->leaderships.back().is_self; }));
  SECTION("at a shutdown") {
    leader.node->ShutdownAsync(absl::Seconds(GENERATE(0, 5)), nullptr);
    cluster.Await([] { return false; }, absl::Seconds(6));
  }
  SECTION("in the destructor") { leader.node.reset(); }
  CHECK_FALSE(leader.machine->leaderships.back().is_self);
  CHECK_FALSE(watcher_leads);
  leader.node.reset();
}

}  // namespace
}  // namespace quorate::quorum::scheduled_records_test
