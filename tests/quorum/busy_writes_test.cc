// Tests what a member spares itself under load: visits to the strand, completions, batches, wake-ups and cached log.
#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "quorate/status.h"
#include "quorum/quorum_cluster.h"
#include "quorum/writes/write_inbox.h"
#include "quorum/writes/write_session.h"
#include "raft/observer.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kTimedSync = absl::Microseconds(200);

// Sends each message after a delay.
class DelayedLink final : public Transport {
 public:
  DelayedLink(std::unique_ptr<Transport> inner, testing::ManualExecutor* executor, const absl::Duration* delay)
      : inner_(std::move(inner)), executor_(executor), delay_(delay) {}
  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
    return inner_->Start(identity, handler);
  }
  void SetPeer(NodeId peer, const Endpoint& endpoint) override { inner_->SetPeer(peer, endpoint); }
  void ForgetPeer(NodeId peer) override { inner_->ForgetPeer(peer); }
  void Send(Message message) override {
    last_arrival_ = std::max(last_arrival_, executor_->clock()->Now() + *delay_);
    executor_->PostAt(last_arrival_, [link = std::weak_ptr(inner_), message = std::move(message)] {
      if (const std::shared_ptr<Transport> inner = link.lock()) inner->Send(message);
    });
  }
  void Stop() override { inner_->Stop(); }

 private:
  const std::shared_ptr<Transport> inner_;
  testing::ManualExecutor* const executor_;
  const absl::Duration* const delay_;
  Instant last_arrival_;
};

struct BusyCounts final : raft::Observer {
  void OnTurn(bool begins) override { turns += begins ? 1 : 0; }
  void OnStep(const raft::EngineCore& stepped, const raft::Effects& effects) override {
    core = &stepped;
    for (const raft::LogOperation& operation : effects.log) {
      const auto* append = std::get_if<raft::AppendLog>(&operation);
      if (append == nullptr) continue;
      ++batches;
      if (append->batch.base_offset() > stepped.high_watermark()) ++overlapping_batches;
    }
  }

  const raft::EngineCore* core = nullptr;
  int turns = 0;
  int batches = 0;
  int overlapping_batches = 0;  // appended before the previous one was committed
};

// These outlive the nodes.
struct BusySettings {
  absl::Duration one_way = absl::Microseconds(20);
  std::map<int, BusyCounts> counts;
  std::vector<absl::StatusOr<Proposed>> ended;
  bool callers_go_on = false;
};

// Member 1 leads, and has a session.
class BusyCluster : public BusySettings, public QuorumCluster {
 public:
  explicit BusyCluster(int voters = 3, std::function<void(QuorumOptions&)> options = nullptr) : QuorumCluster(voters) {
    adjust = std::move(options);
    wrap_transport = [this](std::unique_ptr<Transport> inner) {
      return std::make_unique<DelayedLink>(std::move(inner), &executor(), &one_way);
    };
    adjust_dependencies = [this](Member& member, QuorumDependencies& dependencies) {
      dependencies.observer = &counts[member.key.id.value()];
    };
    StartAll();
    executor().RunFor(absl::Seconds(2));
    if (AwaitLeader() != 1) REQUIRE(Transfer(Leader(), NodeId(1)).ok());
    executor().RunFor(absl::Seconds(1));
    WriteAndWait(1, "0");
    ended.clear();
    for (int id = 1; id <= voters; ++id) At(id).threads.Slow("quorate-log", &clock(), [] { return kTimedSync; });
  }
  ~BusyCluster() {
    callers_go_on = false;
    for (int id = 1; id <= size(); ++id) {
      At(id).threads.Hurry();
      At(id).threads.LetGo();
    }
    executor().RunFor(absl::Seconds(1));
  }

  void Write(int id, absl::Duration timeout = absl::Seconds(5), const std::string& record = "1") {
    At(id).node->Write({.records = {record}, .timeout = timeout},
                       [this](absl::StatusOr<Proposed> result) { ended.push_back(std::move(result)); });
  }
  void WriteAndWait(int id, const std::string& record) {
    const size_t before = ended.size();
    Write(id, absl::Seconds(5), record);
    REQUIRE(Await([&] { return ended.size() > before; }));
    REQUIRE(ended.back().ok());
  }
  // Each caller writes at the leader again when its last write has ended. They begin 10 µs apart.
  void StartCallers(int callers) {
    callers_go_on = true;
    for (int i = 0; i < callers; ++i) {
      Call();
      executor().RunFor(absl::Microseconds(10));
    }
  }
  // Returns the writes that succeed in that time, and counts the batches anew.
  int64_t Measure(absl::Duration time) {
    counts[1].batches = counts[1].overlapping_batches = 0;
    const int64_t before = At(1).machine->sum;
    executor().RunFor(time);
    return At(1).machine->sum - before;
  }

 private:
  void Call() {
    At(1).node->Write({.records = {"1"}}, [this](const absl::StatusOr<Proposed>& result) {
      if (result.ok() && callers_go_on) Call();
    });
  }
};

// ---- The inbox ----

TEST_CASE("A write calls for the strand only if it can't wait for the promised time", "[quorum][writes]") {
  const Instant soon = Instant() + absl::Seconds(1);
  const Instant later = soon + absl::Seconds(1);
  WriteInbox inbox;
  const auto put = [&](Instant deadline, size_t bytes = 1) {
    return inbox.Put({{.records = {std::string(bytes, 'x')}}, deadline, nullptr});
  };
  CHECK(put(Instant::Infinite()));
  CHECK_FALSE(put(later));  // the strand is on its way
  CHECK(inbox.Take().size() == 2);
  CHECK_FALSE(inbox.PromiseTake(soon));
  CHECK_FALSE(put(later));
  SECTION("its deadline is earlier") { CHECK(put(Instant())); }
  SECTION("it is large") { CHECK(put(later, kGatheredBytesMax)); }
  SECTION("it fills a proposal") {
    for (size_t count = 2; count < kGatheredRecordsMax; ++count) REQUIRE_FALSE(put(later));
    CHECK(put(later));
  }
  SECTION("the promise moves past its deadline") {
    CHECK_FALSE(inbox.PromiseTake(later));
    CHECK(inbox.PromiseTake(later + absl::Seconds(1)));
  }
  SECTION("the promise ends") { CHECK(inbox.PromiseTake(Instant::Infinite())); }
  CHECK(inbox.has_writes());
}

TEST_CASE("Writes wait for the leader's sync off the strand, and each of them ends", "[quorum][writes]") {
  BusyCluster cluster(1);
  cluster.At(1).threads.Keep("quorate-log");
  cluster.Write(1);
  cluster.executor().RunUntilIdle();
  const int turns = cluster.counts[1].turns;
  for (int i = 0; i < 9; ++i) cluster.Write(1);
  CHECK(cluster.counts[1].turns == turns);
  const auto count = [&](Outcome outcome) {
    return std::ranges::count_if(cluster.ended,
                                 [&](const auto& end) { return !end.ok() && OutcomeOf(end.status()) == outcome; });
  };

  SECTION("in order, once the disk goes on") {
    SECTION("also during a shutdown") { cluster.At(1).node->ShutdownAsync(absl::Seconds(1), nullptr); }
    SECTION("without one") {}
    cluster.At(1).threads.LetGo();
    cluster.executor().RunFor(absl::Milliseconds(10));
    REQUIRE(cluster.ended.size() == 10);
    for (size_t i = 0; i < 10; ++i) CHECK(cluster.ended[i].value().results == std::vector{std::to_string(i + 1)});
  }
  SECTION("by its own deadline, if the disk hangs") {
    cluster.Write(1, absl::Milliseconds(1));
    cluster.executor().RunFor(absl::Milliseconds(30));
    CHECK(count(Outcome::kNotApplied) == 1);
    for (int i = 0; i < 5; ++i) cluster.Write(1);
    cluster.executor().RunFor(absl::Milliseconds(5030));
    CHECK(count(Outcome::kNotApplied) == 15);
    CHECK(count(Outcome::kUnknown) == 1);
  }
  SECTION("at once, if its timeout is invalid") {
    cluster.Write(1, absl::InfiniteDuration());
    cluster.executor().RunUntilIdle();
    CHECK(count(Outcome::kNotApplied) == 1);
  }
  SECTION("when the node is destroyed") {
    cluster.At(1).threads.Hurry();
    cluster.At(1).threads.LetGo();
    cluster.At(1).node.reset();
    CHECK(cluster.ended.size() == 10);
  }
}

// ---- The shared completion ----

TEST_CASE("F-H01: a write's callback that throws leaves the others of its proposal their results", "[quorum][writes]") {
  BusyCluster cluster(1);
  for (int i = 0; i < 50; ++i) cluster.WriteAndWait(1, "0");  // a session's proposals grow with its pace
  cluster.ended.clear();
  for (int i = 0; i < 2; ++i) cluster.Write(1);
  cluster.At(1).node->Write({.records = {"1"}}, [](const auto&) { throw std::runtime_error("asked to throw"); });
  for (int i = 0; i < 2; ++i) cluster.Write(1);
  REQUIRE(cluster.Await([&] { return !cluster.At(1).fault.ok(); }));
  REQUIRE(cluster.ended.size() == 4);
  CHECK(cluster.ended.back().value().results == std::vector<std::string>{"5"});
}

TEST_CASE("F-H02: beside a stuck apply thread, writes of one proposal end at their own deadlines", "[quorum][writes]") {
  BusyCluster cluster(3, [](QuorumOptions& options) { options.timeouts.apply_stall = absl::Seconds(1); });
  for (int i = 0; i < 50; ++i) cluster.WriteAndWait(1, "0");
  cluster.ended.clear();
  // While this callback runs, time passes for all other threads.
  std::vector<size_t> ended_by_second;
  const auto stuck = [&](const absl::StatusOr<Proposed>&) {
    cluster.At(1).threads.Keep("quorate-apply");
    cluster.At(1).node->Propose({.records = {"0"}}, nullptr);  // the engine notices a stall by waiting records
    for (int second = 0; second < 5; ++second) {
      cluster.executor().RunFor(absl::Seconds(1));
      ended_by_second.push_back(cluster.ended.size());
    }
  };
  cluster.Write(1);
  cluster.At(1).node->Write({.records = {"1"}}, stuck);
  cluster.Write(1, absl::Milliseconds(3500));
  cluster.Write(1, absl::Minutes(1));
  cluster.Write(1, absl::Milliseconds(1500));
  REQUIRE(cluster.Await([&] { return !ended_by_second.empty(); }));
  CHECK(ended_by_second == std::vector<size_t>{1, 2, 2, 3, 3});
  cluster.At(1).threads.LetGo();
  REQUIRE(cluster.Await([&] { return cluster.ended.size() == 4; }));
  for (const size_t late : {1, 2}) CHECK(OutcomeOf(cluster.ended[late].status()) == Outcome::kUnknown);
  CHECK(cluster.ended[3].value().results == std::vector<std::string>{"4"});
}

// ---- Batches in flight ----

TEST_CASE("A busy leader has one batch in flight on a short link, and several on a long one", "[quorum][writes]") {
  constexpr int kCallers = 64;
  BusyCluster cluster;
  cluster.StartCallers(kCallers);
  cluster.Measure(absl::Milliseconds(20));
  cluster.Measure(absl::Milliseconds(5));
  CHECK(cluster.counts[1].batches > 10);
  CHECK(cluster.counts[1].overlapping_batches == 0);

  cluster.one_way = GENERATE(absl::Microseconds(300), absl::Milliseconds(5));
  const absl::Duration commit = 2 * cluster.one_way + kTimedSync;
  cluster.Measure(20 * commit);
  // A write waits for at most one sync before its commit begins. With one batch in flight it would wait for a commit.
  CHECK(cluster.Measure(20 * (commit + kTimedSync)) >= 19 * kCallers);
  CHECK(cluster.counts[1].overlapping_batches > 0);
}

TEST_CASE("A few callers don't wait for each other's commits", "[quorum][writes]") {
  BusyCluster cluster;
  cluster.StartCallers(4);
  cluster.Measure(absl::Milliseconds(20));
  cluster.Measure(absl::Milliseconds(5));
  CHECK(cluster.counts[1].overlapping_batches > 10);
}

// ---- A follower's apply thread ----

TEST_CASE("In a row of commits a follower applies several at once, unless somebody waits", "[quorum][writes]") {
  BusyCluster cluster;
  QuorumNode& follower = *cluster.At(2).node;
  const auto calls = std::make_shared<int>();
  cluster.At(2).machine->on_apply = [calls](size_t) { ++*calls; };
  cluster.StartCallers(1);
  CHECK(cluster.Measure(absl::Milliseconds(30)) > 100);
  CHECK(*calls < 20);
  // A rest has just begun.
  const int before = *calls;
  REQUIRE(cluster.Await([&] { return *calls > before; }));
  cluster.executor().RunFor(3 * kTimedSync);
  REQUIRE(follower.Describe().applied_end < follower.Describe().high_watermark);
  const Instant began = cluster.clock().Now();

  SECTION("a read") { CHECK(cluster.Read(2).ok()); }
  SECTION("a write, which here also opens a session") { cluster.WriteAndWait(2, "1"); }
  SECTION("the end of the row") {
    cluster.callers_go_on = false;
    cluster.executor().RunFor(absl::Milliseconds(2));
    CHECK(cluster.At(2).machine->sum == cluster.At(1).machine->sum);
  }
  SECTION("a leader that falls silent delays it only briefly") {
    cluster.one_way = absl::Milliseconds(500);
    cluster.executor().RunFor(absl::Milliseconds(8));
    CHECK(follower.Describe().applied_end == follower.Describe().high_watermark);
    return;
  }
  CHECK(cluster.clock().Now() - began <= absl::Milliseconds(2));
}

// ---- The tail cache ----

TEST_CASE("The tail cache drops what every fetching replica has", "[quorum][writes]") {
  const std::string record = std::string(100'000, '0');
  const auto fill = [&](BusyCluster& cluster) {
    for (int i = 0; i < 8; ++i) {
      cluster.WriteAndWait(1, record);
      cluster.executor().RunFor(absl::Milliseconds(10));
    }
    return cluster.ended.front()->base_offset;
  };
  const auto caches = [](BusyCluster& cluster, int id, Offset offset) {
    return !cluster.counts[id].core->ReadTail(offset, 1).empty();
  };

  SECTION("but keeps the last records for a new leader") {
    BusyCluster cluster;
    const Offset first = fill(cluster);
    for (const int id : {1, 2}) {
      CHECK_FALSE(caches(cluster, id, first));
      CHECK(caches(cluster, id, first + 5));
    }
  }
  SECTION("but not what a slow follower lacks") {
    BusyCluster cluster;
    cluster.At(3).threads.Keep("quorate-log");
    CHECK(caches(cluster, 1, fill(cluster)));
  }
  SECTION("unless its size is set") {
    BusyCluster cluster(3, [](QuorumOptions& options) { options.tail_cache_bytes *= 2; });
    CHECK(caches(cluster, 1, fill(cluster)));
  }
  SECTION("unless the member votes alone") {
    BusyCluster cluster(1);
    CHECK(caches(cluster, 1, fill(cluster)));
  }
}

}  // namespace
}  // namespace quorate::quorum
