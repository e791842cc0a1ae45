// Tests QuorumMemberOptions::while_leading and OpenSession, on real members.
#include <pthread.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <functional>
#include <future>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/blocking.h"
#include "quorate/quorum_member.h"
#include "quorate/status.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/temp_dir.h"
#include "support/wait.h"

namespace quorate::leader_work_test {
namespace {

using matchers::Contains;

bool Eventually(absl::FunctionRef<bool()> condition) { return testing::WaitUntil(condition, absl::Seconds(60)); }

struct RecordTally final : StateMachine {
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      if (record.data == "halt") return absl::InternalError("it broke");
      ++count;
      if (record.result != nullptr) *record.result = absl::StrCat(count.load(), " in ", record.epoch.value());
    }
    return absl::OkStatus();
  }
  std::atomic<int> count = 0;
};

class Workers {
 public:
  using Work = std::function<void(int id, LeaderContext& leader)>;

  Workers(int size, const Work& work) : members(size + 1), tallies(size + 1) {
    const std::vector<int> ports = testing::FreePorts(size + 1);
    for (int id = 1; id <= size; ++id) {
      QuorumMemberOptions options{.storage = {.path = root_ / std::to_string(id), .segment_bytes = 1 << 20},
                                  .state_machine = &tallies[id],
                                  .cluster_name = "workers",
                                  .id = NodeId(id)};
      for (int each = 1; each <= size; ++each) absl::StrAppend(&options.members, each, "@127.0.0.1:", ports[each], ",");
      options.while_leading = [id, work](LeaderContext& leader) { work(id, leader); };
      members[id] = QuorumMember::OpenTcp(std::move(options)).value();
    }
  }
  ~Workers() { members.clear(); }
  Workers(const Workers&) = delete;
  Workers& operator=(const Workers&) = delete;

  std::string Problem(int id, absl::string_view kind) {
    for (const HealthProblem& problem : members[id]->Problems()) {
      if (problem.kind == kind) return problem.message;
    }
    return "";
  }
  // Repeats the transfer, because a quorum that has just begun may refuse it.
  void MakeLeader(int id) {
    REQUIRE(Eventually([&] {
      const NodeId leader = members[id]->node()->Describe().leader;
      if (leader == kNoNode || leader == NodeId(id)) return leader == NodeId(id);
      members[leader.value()]->node()->TransferLeadership(NodeId(id), absl::Seconds(5), nullptr);
      return false;
    }));
  }

  std::vector<std::unique_ptr<QuorumMember>> members;
  std::vector<RecordTally> tallies;

 private:
  testing::TempDir root_;
};

std::string Verdict(const absl::Status& status) {
  return status.ok() ? "ok" : absl::StrCat(ToString(ReasonOf(status)), " ", ToString(OutcomeOf(status)));
}

TEST_CASE("The leader's work runs once in each epoch, and writes in that one", "[leader_work]") {
  std::atomic<int> works_at = 0;
  std::atomic<int> last_epoch = 0;
  std::atomic<int> mistakes = 0;
  Workers workers(3, [&](int id, LeaderContext& leader) {
    if (last_epoch.exchange(leader.epoch().value()) >= leader.epoch().value()) ++mistakes;
    const absl::StatusOr<std::string> written = leader.Write("+1");
    if (written.ok() && !written->ends_with(absl::StrCat(" in ", leader.epoch().value()))) ++mistakes;
    if (const auto two = leader.WriteAll({"+1", "+1"}); two.ok() && two->size() != 2) ++mistakes;
    if (written.ok() && leader.Read([] { return 7; }).value_or(0) == 7) works_at = id;
    if (leader.Sleep(absl::InfiniteDuration()) || leader.IsLeading()) ++mistakes;
    if (Verdict(leader.Write("+1").status()) != "epoch_mismatch not_applied") ++mistakes;
    if (Verdict(leader.WriteAll({"+1"}).status()) != "epoch_mismatch not_applied") ++mistakes;
    if (Verdict(leader.Read([] {})) != "epoch_mismatch not_applied") ++mistakes;
  });
  for (const int id : {1, 2, 3, 1}) {
    CHECK(Eventually([&] {
      workers.MakeLeader(id);
      return works_at == id;
    }));
  }
  workers.members.clear();
  CHECK(mistakes == 0);
}

TEST_CASE("The leader's work ends, and its calls wake, while a read holds the apply thread", "[leader_work]") {
  const bool reads = GENERATE(false, true);
  std::atomic<int> works_at = 0;
  std::atomic<int> held_at = 0;
  std::atomic<bool> calls = false;
  std::atomic<bool> was_called_back = false;
  std::promise<std::string> verdict;
  Workers workers(3, [&](int id, LeaderContext& leader) {
    works_at = id;
    while (held_at != id || calls) {
      if (!leader.Sleep(absl::Milliseconds(1))) return;
    }
    const auto on_end = leader.OnEnd([&] { was_called_back = true; });
    calls = true;
    const absl::Duration timeout = absl::Hours(1);
    verdict.set_value(Verdict(reads ? leader.Read([] {}, timeout) : leader.Write("+1", {.timeout = timeout}).status()));
    Eventually([&] { return was_called_back.load(); });
  });
  REQUIRE(Eventually([&] {
    workers.MakeLeader(1);
    return works_at == 1;
  }));
  std::promise<void> release;
  const auto hold = [&, released = release.get_future().share()] {
    held_at = 1;
    released.wait();
  };
  workers.members[1]->Read(hold, nullptr, absl::Hours(1));
  CHECK(Eventually([&] { return calls.load(); }));
  workers.MakeLeader(2);

  std::future<std::string> ended = verdict.get_future();
  const bool has_woken = ended.wait_for(std::chrono::minutes(1)) == std::future_status::ready;
  CHECK(Eventually([&] { return was_called_back.load(); }));
  release.set_value();
  CHECK(has_woken);
  CHECK_THAT(ended.get(), Contains(reads ? "epoch_mismatch not_applied" : "epoch_mismatch"));
}

TEST_CASE("Each end of a member ends its leader's work", "[leader_work]") {
  std::atomic<int> runs = 0;
  std::atomic<bool> has_returned = false;
  std::atomic<int> callbacks = 0;
  Workers workers(1, [&](int /*id*/, LeaderContext& leader) {
    leader.OnEnd([&] { callbacks += 100; }).reset();
    ++runs;
    leader.Sleep(absl::InfiniteDuration());
    const auto late = leader.OnEnd([&] { ++callbacks; });
    has_returned = true;
  });
  std::unique_ptr<QuorumMember>& member = workers.members[1];
  REQUIRE(Eventually([&] { return runs == 1; }));
  SECTION("a shutdown") { member->Shutdown(absl::Seconds(GENERATE(0, 60))).IgnoreError(); }
  SECTION("the destructor") { member.reset(); }
  SECTION("a halt") {
    CHECK_FALSE(member->Write("halt").ok());
    Eventually([&] { return has_returned.load(); });
  }
  SECTION("the destructor, inside a callback") {
    std::promise<bool> destroyed;
    member->node()->ReadStale([&](LogPosition /*position*/) {
      member.reset();
      destroyed.set_value(has_returned);
    });
    CHECK(destroyed.get_future().get());
  }
  CHECK(has_returned);
  CHECK(callbacks == 1);
  CHECK(runs == 1);
}

TEST_CASE("A callback of OnEnd runs, although the function returns first", "[leader_work]") {
  const bool outlives_function = GENERATE(false, true);
  std::atomic<int> runs = 0;
  std::atomic<int> callbacks = 0;
  std::array<std::unique_ptr<LeaderContext::EndCallback>, 4> kept;
  Workers workers(3, [&](int id, LeaderContext& leader) {
    auto on_end = leader.OnEnd([&] { ++callbacks; });
    ++runs;
    if (outlives_function) kept[id] = std::move(on_end);
    if (!outlives_function) leader.Sleep(absl::InfiniteDuration());
  });
  for (int round = 0; round < 12; ++round) {
    const int before = runs;
    CHECK(Eventually([&] {
      workers.MakeLeader(1 + round % 3);
      return runs > before || round == 0;
    }));
  }
  workers.members.clear();
  CHECK(callbacks == runs);
}

TEST_CASE("The leader's work may destroy its member, but not shut it down", "[leader_work]") {
  std::atomic<std::unique_ptr<QuorumMember>*> member = nullptr;
  const auto verdicts = std::make_shared<std::promise<std::vector<std::string>>>();
  Workers workers(1, [&member, verdicts](int /*id*/, LeaderContext& leader) {
    while (member == nullptr) leader.Sleep(absl::Milliseconds(1));
    std::vector<std::string> seen = {Verdict((*member)->Shutdown(absl::Seconds(1))),
                                     Verdict(leader.Write("+1").status())};
    member.load()->reset();
    seen.push_back(Verdict(leader.Write("+1").status()));
    verdicts->set_value(seen);
  });
  member = &workers.members[1];
  CHECK(verdicts->get_future().get() ==
        std::vector<std::string>{"refused not_applied", "ok", "epoch_mismatch not_applied"});
}

TEST_CASE("Work that throws is a problem for the rest of its epoch, which a hand-over ends", "[leader_work]") {
  const int size = GENERATE(1, 3);
  std::atomic<int> runs = 0;
  Workers workers(size, [&](int /*id*/, LeaderContext& /*leader*/) {
    if (++runs == 1) throw std::runtime_error("no work today");
  });
  if (size == 1) {
    CHECK(Eventually([&] { return workers.Problem(1, "leader_work_failed") == "while_leading threw no work today"; }));
    CHECK(workers.members[1]->Write("+1", absl::Minutes(1)).ok());
    return;
  }
  CHECK(Eventually([&] { return runs > 1; }));
  for (const int id : {1, 2, 3}) CHECK(Eventually([&] { return workers.Problem(id, "leader_work_failed").empty(); }));
}

TEST_CASE("Work that outlasts its context is a problem, and its member gives the leadership away",
          "[leader_work][slow]") {
  std::promise<void> release;
  std::atomic<int> runs = 0;
  Workers workers(3, [&, released = release.get_future().share()](int id, LeaderContext& /*leader*/) {
    if (id == 1 && ++runs == 1) released.wait();
  });
  CHECK(Eventually([&] {
    workers.MakeLeader(1);
    return runs == 1;
  }));
  workers.MakeLeader(2);
  workers.MakeLeader(1);
  CHECK(Eventually([&] { return !workers.Problem(1, "leader_work_hangs").empty(); }));
  CHECK_FALSE(workers.members[1]->node()->Describe().not_ready.empty());
  CHECK(Eventually([&] { return workers.members[1]->node()->Describe().leader > NodeId(1); }));
  CHECK(runs == 1);
  release.set_value();
  CHECK(Eventually([&] {
    workers.MakeLeader(1);
    return runs > 1 && workers.Problem(1, "leader_work_hangs").empty();
  }));
}

TEST_CASE("The leader's work has the signal mask of the thread that opened the member", "[leader_work]") {
  std::promise<sigset_t> seen;
  sigset_t user;
  sigset_t before;
  sigemptyset(&user);
  sigaddset(&user, SIGUSR2);
  pthread_sigmask(SIG_SETMASK, &user, &before);
  const Workers workers(1, [&](int /*id*/, LeaderContext& /*leader*/) {
    sigset_t own;
    pthread_sigmask(SIG_SETMASK, nullptr, &own);
    seen.set_value(own);
  });
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  const sigset_t mask = seen.get_future().get();
  CHECK(sigismember(&mask, SIGUSR2) == 1);
  CHECK(sigismember(&mask, SIGTERM) == 0);
}

TEST_CASE("A client's command applies once, at whichever member it is repeated", "[leader_work]") {
  Workers workers(3, [](int /*id*/, LeaderContext& /*leader*/) {});
  const std::string token = workers.members[3]->OpenSession(absl::Minutes(1)).value().ToString();
  const WriteOptions options{.timeout = absl::Minutes(1), .id = ProposalId{SessionId::Parse(token).value(), 0, 0}};
  for (const int id : {1, 2, 3}) {
    CHECK_THAT(workers.members[id]->Write("+1", options).value(), Contains("1 in "));
    CHECK(workers.tallies[id].count == 1);
  }
}

}  // namespace
}  // namespace quorate::leader_work_test
