// Queries and digests that run beside Apply, on whole quorums in virtual time.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "quorum/quorum_cluster.h"
#include "quorum/snapshot_support.h"
#include "quorum/state/digest_orders.h"
#include "quorum/state/readers/reader_pool.h"
#include "support/catch.h"

namespace quorate::quorum::deferred_answers_test {
namespace {

using matchers::Contains;
using Reply = absl::StatusOr<std::string>;
using Compared = absl::StatusOr<ReplicaComparison>;

// An Adder whose digest is its sum.
struct DigestedAdder final : StateMachine {
  absl::Status Apply(absl::Span<const CommittedRecord> records) override { return adder->Apply(records); }
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override { return adder->CaptureSnapshot(); }
  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition position) override {
    return adder->LoadSnapshot(records, position);
  }
  void OnLeadership(const Leadership& leadership) override { adder->OnLeadership(leadership); }
  Reply DigestForComparison() override { return absl::StrCat(adder->sum); }
  absl::StatusOr<DeferredAnswer> CaptureDigestForComparison() override {
    if (!defers) return DeferredAnswer();
    ++captures;
    if (instead) return instead();
    return [sum = adder->sum] { return absl::StrCat(sum); };
  }

  Adder* adder = nullptr;
  bool defers = true;
  int captures = 0;
  std::function<absl::StatusOr<DeferredAnswer>()> instead;
};

struct Machines {
  std::map<int, DigestedAdder> machines;
  std::map<int, std::vector<Reason>> revocations;
};

// Member 1 leads.
struct DeferringCluster : Machines, QuorumCluster {
  DeferringCluster() : QuorumCluster(3) {
    adjust = [this](QuorumOptions& options) {
      options.disk_reserve_bytes = kReserve;
      options.digest = digest_option;
    };
    adjust_dependencies = [this](Member& member, QuorumDependencies& dependencies) {
      const int id = member.key.id.value();
      machines[id].adder = member.machine.get();
      member.database = std::make_unique<testing::simulator::SimulatedDatabase>(&machines[id], &member.files,
                                                                                "/database", [] { return Offset(); });
      member.database->on_revoke = [this, id](const absl::Status& why) { revocations[id].push_back(ReasonOf(why)); };
      dependencies.state_machine = nullptr;
      dependencies.disk_state_machine = member.database.get();
      dependencies.checkpoint_directory = "/checkpoints";
      dependencies.files = &member.files;
    };
  }
  void Found() {
    StartAll();
    REQUIRE(Transfer(AwaitLeader(), NodeId(1)).ok());
    REQUIRE(Await([this] { return Leader() == 1; }));
    ProposeOnes(*this, 1, 5);
  }
  std::shared_ptr<std::optional<Reply>> Defer(int id, DeferredAnswer work, absl::Duration timeout = absl::Minutes(9)) {
    auto reply = std::make_shared<std::optional<Reply>>();
    At(id).node->RunBesideApply(std::move(work), timeout, [reply](Reply result) { *reply = std::move(result); });
    return reply;
  }
  template <typename Result>
  Result End(const std::shared_ptr<std::optional<Result>>& result) {
    REQUIRE(Await([&] { return result->has_value(); }, absl::Minutes(2)));
    return **result;
  }
  std::shared_ptr<std::optional<Compared>> BeginComparison(int id) {
    auto compared = std::make_shared<std::optional<Compared>>();
    At(id).node->CompareReplicas(absl::Minutes(1), [compared](Compared result) { *compared = std::move(result); });
    return compared;
  }
  // Returns when member 3 has taken its view, and keeps its readers from running.
  std::shared_ptr<std::optional<Compared>> BeginSlowComparison() {
    At(3).threads.Keep("quorate-reader");
    auto compared = BeginComparison(2);
    REQUIRE(Await([this] { return machines[3].captures > 0; }));
    return compared;
  }
  bool Has(int id, const std::string& problem) {
    return std::ranges::count(At(id).node->Describe().problems, problem, &HealthProblem::kind) > 0;
  }

  static constexpr uint64_t kReserve = 8u << 20;
  std::function<Reply()> digest_option;
};

TEST_CASE_METHOD(DeferringCluster, "A deferred answer of minutes holds no write up, and nobody hands over",
                 "[readers]") {
  Found();
  const Epoch epoch = At(1).node->Describe().epoch;
  At(1).threads.Slow("quorate-reader", &clock(), [] { return absl::Minutes(2); });
  const auto reply = Defer(1, [sum = At(1).machine->sum] { return absl::StrCat(sum); });
  for (int i = 0; i < 10; ++i) {
    executor().RunFor(absl::Seconds(10));
    CHECK(Propose(1, {"1"}, absl::Milliseconds(100)).ok());
  }
  CHECK(!reply->has_value());
  CHECK(At(1).node->Describe().problems.empty());
  CHECK(End(reply).value() == "5");
  CHECK(At(1).node->Describe().epoch == epoch);
}

TEST_CASE_METHOD(DeferringCluster, "A bad deferred answer costs only its own call", "[readers]") {
  Found();
  CHECK_THAT(End(Defer(2, []() -> Reply { throw std::runtime_error("a bad scan"); })).status().ToString(),
             Contains("threw a bad scan"));
  CHECK(absl::IsNotFound(End(Defer(2, [] { return absl::NotFoundError("none"); })).status()));
  CHECK(ReasonOf(End(Defer(2, nullptr)).status()) == Reason::kInvalidArgument);
  for (const absl::Duration timeout : {absl::ZeroDuration(), absl::InfiniteDuration()})
    CHECK(ReasonOf(End(Defer(
                           2, [] { return ""; }, timeout))
                       .status()) == Reason::kInvalidArgument);
  CHECK(Read(2).ok());
}

TEST_CASE_METHOD(DeferringCluster, "Waiting queries are bounded, expire unrun, and let a digest pass", "[readers]") {
  Found();
  At(3).threads.Keep("quorate-reader");
  std::vector<std::string> order;
  const auto view = std::make_shared<int>();
  const auto late = Defer(
      3, [&order, view] { return order.emplace_back("late"); }, absl::Seconds(1));
  CHECK(ReasonOf(End(late).status()) == Reason::kDeadlineExceeded);
  CHECK(view.use_count() == 1);

  const auto query = [&order] { return order.emplace_back("query"); };
  for (size_t i = 0; i < kWaitingJobsOfTenantMax; ++i) Defer(3, query);
  CHECK(ReasonOf(End(Defer(3, query)).status()) == Reason::kOverloaded);
  machines[3].instead = [&order]() -> DeferredAnswer { return [&order] { return order.emplace_back("5"); }; };
  const auto compared = BeginSlowComparison();
  At(3).threads.LetGo();
  CHECK(End(compared).value().AllAgree());
  CHECK(order.front() == "5");
  CHECK(order.size() == 1 + kWaitingJobsOfTenantMax);
}

TEST_CASE_METHOD(DeferringCluster, "A deferred digest belongs to its mark, while writes go on", "[readers]") {
  Found();
  machines[1].defers = false;
  const bool differs = GENERATE(false, true);
  REQUIRE(Read(3).ok());
  if (differs) ++At(3).machine->sum;
  const auto compared = BeginSlowComparison();
  ProposeOnes(*this, 1, 3);
  REQUIRE(Read(3).ok());
  CHECK(!compared->has_value());
  At(3).threads.LetGo();
  const ReplicaComparison comparison = End(compared).value();
  CHECK(comparison.digests.at(NodeId(1)).value() == "5");
  CHECK(comparison.digests.at(NodeId(3)).value() == (differs ? "6" : "5"));
  CHECK(comparison.AllAgree() != differs);
  CHECK(Has(3, "replica_unsound") == differs);
}

TEST_CASE("A repeated mark begins no second digest while the first one runs", "[readers]") {
  DigestOrders orders;
  CHECK(!orders.Claim(7));
  CHECK(!orders.Place(7).has_value());
  CHECK(orders.Claim(7));
  CHECK(!orders.Claim(7));
}

TEST_CASE_METHOD(DeferringCluster, "The option digest goes before a deferred one", "[readers]") {
  digest_option = [] { return "option"; };
  Found();
  CHECK(End(BeginComparison(2)).value().digests.at(NodeId(3)).value() == "option");
  CHECK(machines[3].captures == 0);
}

TEST_CASE_METHOD(DeferringCluster, "A member whose deferred digest fails gets no verdict", "[readers]") {
  Found();
  std::string cause;
  const auto fail_with = [&](const std::string& text, const std::function<Reply()>& digest) {
    cause = text;
    machines[3].instead = [digest]() -> DeferredAnswer { return digest; };
  };
  SECTION("its view is revoked") {
    fail_with("revoked", [] { return absl::AbortedError("revoked"); });
  }
  SECTION("it throws") {
    fail_with("threw badly", []() -> Reply { throw std::runtime_error("badly"); });
  }
  SECTION("it is too long") {
    fail_with("the limit is 1024", [] { return std::string(1025, 'x'); });
  }
  SECTION("there is no view") {
    cause = "no view";
    machines[3].instead = [] { return absl::ResourceExhaustedError("no view"); };
  }
  const ReplicaComparison comparison = End(BeginComparison(2)).value();
  CHECK_THAT(comparison.digests.at(NodeId(3)).status().ToString(), Contains("digest failed") && Contains(cause));
  CHECK(comparison.Differing().empty());
  CHECK(Read(3).ok());
}

TEST_CASE_METHOD(DeferringCluster, "A verdict on a deferred digest spares the state that replaced it", "[readers]") {
  Found();
  REQUIRE(Read(3).ok());
  ++At(3).machine->sum;
  const auto compared = BeginSlowComparison();
  Isolate(3, true);
  for (int round = 0; round < 2; ++round) {
    ProposeOnes(*this, 1, 3);
    REQUIRE(TakeSnapshot(1).ok());
    REQUIRE((Read(2).ok() && TakeSnapshot(2).ok()));
  }
  Isolate(3, false);
  REQUIRE(Await([this] { return At(3).machine->sum == 11; }));
  At(3).threads.LetGo();
  CHECK(End(compared).value().Differing() == std::vector{NodeId(3)});
  CHECK(!Has(3, "replica_unsound"));
  CHECK(Read(3).ok());
}

TEST_CASE_METHOD(DeferringCluster, "A member that stops before its deferred digest isn't compared", "[readers]") {
  Found();
  At(3).threads.Slow("quorate-reader", &clock(), [] { return absl::Seconds(9); });
  const auto compared = BeginComparison(2);
  REQUIRE(Await([this] { return machines[3].captures > 0; }));
  GENERATE(false, true) ? Crash(3) : At(3).node->ShutdownAsync(absl::Seconds(1), nullptr);
  const ReplicaComparison comparison = End(compared).value();
  CHECK(!comparison.digests.at(NodeId(3)).ok());
  CHECK(comparison.digests.at(NodeId(1)) == comparison.digests.at(NodeId(2)));
  CHECK(comparison.Differing().empty());
  CHECK(revocations[3] == std::vector{Reason::kShuttingDown});
}

TEST_CASE_METHOD(DeferringCluster, "Views are revoked at the disk's reserve, and as it shrinks further", "[readers]") {
  Found();
  const auto revocations_with = [this](uint64_t free) {
    constexpr uint64_t kRoomy = uint64_t{1} << 40;
    At(3).files.SetQuotaBytes(kRoomy);
    At(3).files.SetQuotaBytes(kRoomy - At(3).files.FreeBytes("/data").value() + free);
    executor().RunFor(absl::Seconds(5));
    return std::ranges::count(revocations[3], Reason::kDiskFull);
  };
  CHECK(revocations_with(3 * kReserve) == 0);
  CHECK(revocations_with(kReserve / 16 * 15) == 1);
  CHECK(revocations_with(kReserve / 16 * 14) == 1);
  CHECK(revocations_with(kReserve / 16 * 10) == 2);
  CHECK(revocations_with(3 * kReserve) == 2);
  CHECK(revocations_with(kReserve / 16 * 15) == 3);
  CHECK(revocations[1].empty());
}

// Refuses the threads of readers while `is_short`.
struct ScarceReaders final : ExecutorFactory {
  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override {
    if (is_short && name == "quorate-reader") throw std::system_error(EAGAIN, std::generic_category());
    return inner->MakeSerial(name);
  }
  ExecutorFactory* inner = nullptr;
  bool is_short = true;
};

TEST_CASE("A leader that can start no reader hands over, unless the shortage passes", "[readers]") {
  std::map<int, ScarceReaders> threads;
  QuorumCluster cluster(3);
  cluster.adjust_dependencies = [&](QuorumCluster::Member& member, QuorumDependencies& dependencies) {
    ScarceReaders& own = threads[member.key.id.value()];
    own.inner = std::exchange(dependencies.executors, &own);
  };
  cluster.StartAll();
  const int first = cluster.AwaitLeader();
  const auto query = [&](int id) {
    std::optional<Reply> reply;
    cluster.At(id).node->RunBesideApply([] { return ""; }, absl::Seconds(5), [&](Reply got) { reply = got; });
    REQUIRE(cluster.Await([&] { return reply.has_value(); }));
    return reply->status();
  };
  REQUIRE(ReasonOf(query(first)) == Reason::kOverloaded);
  const auto hands_over = [&] { return cluster.Await([&] { return cluster.Leader() != first; }, absl::Seconds(3)); };

  SECTION("it passes") {
    threads[first].is_short = false;
    REQUIRE(query(first).ok());
    CHECK_FALSE(hands_over());
  }
  SECTION("all voters have it") {
    for (const int id : {1, 2, 3}) REQUIRE_FALSE(query(id).ok());
    cluster.executor().RunFor(absl::Seconds(3));
    CHECK(cluster.Propose(cluster.AwaitLeader(), {"1"}).ok());
  }
  SECTION("it lasts") {
    REQUIRE(hands_over());
    const int second = cluster.AwaitLeader();
    CHECK(second != first);
    CHECK_FALSE(cluster.Transfer(second, NodeId(first)).ok());
    // No query tells a follower that its threads are back.
    cluster.executor().RunFor(absl::Seconds(10));
    CHECK(cluster.Transfer(second, NodeId(first)).ok());
  }
}

}  // namespace
}  // namespace quorate::quorum::deferred_answers_test
