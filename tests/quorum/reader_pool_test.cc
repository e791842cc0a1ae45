// The pool of readers and its node, on real threads. deferred_answers_test.cc has whole quorums in virtual time.
#include "quorum/state/readers/reader_pool.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <deque>
#include <future>
#include <memory>
#include <string>
#include <system_error>
#include <utility>

#include "quorate/blocking.h"
#include "quorate/status.h"
#include "quorate/storage_adapters.h"
#include "quorate/system.h"
#include "quorate/transport_adapters.h"
#include "quorum/quorum_cluster.h"
#include "support/catch.h"
#include "support/wait.h"
#include "testing/sim_file_system.h"
#include "testing/simulator/simulated_database.h"

namespace quorate::quorum::reader_pool_test {
namespace {

using Reply = absl::StatusOr<std::string>;
constexpr absl::Duration kLong = absl::Seconds(60);

bool Soon(absl::FunctionRef<bool()> condition) { return testing::WaitUntil(condition, kLong); }

// Where a job's result arrives.
struct Ending {
  DeferredDone Callback() {
    return [this](Reply reply) { promise.set_value(std::move(reply)); };
  }
  std::promise<Reply> promise;
  std::shared_future<Reply> reply = promise.get_future();
};

struct RationedThreads final : ExecutorFactory {
  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override {
    if (name == "quorate-reader" && readers == readers_max)
      throw std::system_error(std::make_error_code(std::errc::resource_unavailable_try_again));
    if (name == "quorate-reader") ++readers;
    return ThreadExecutorFactory()->MakeSerial(name);
  }
  std::atomic<size_t> readers = 0;
  size_t readers_max = SIZE_MAX;
};

struct SharedPool {
  ~SharedPool() {
    is_released = true;
    for (ReaderPool::Tenant& tenant : tenants) {
      pool.Close(tenant);
      pool.Join(tenant);
    }
  }
  ReaderPool::Tenant& NewTenant() {
    return tenants.emplace_back([](absl::string_view, absl::FunctionRef<void()> call) { call(); });
  }
  std::shared_future<Reply> Block(ReaderPool::Tenant& tenant, absl::Duration timeout = kLong) {
    const auto work = [this] {
      ++begun;
      Soon([this] { return is_released.load(); });
      return "late";
    };
    pool.Run(tenant, {work, endings.emplace_back().Callback(), SystemClock()->Now() + timeout});
    return endings.back().reply;
  }
  std::shared_future<Reply> Answer(ReaderPool::Tenant& tenant) {
    pool.Run(tenant, {[] { return "quick"; }, endings.emplace_back().Callback()});
    return endings.back().reply;
  }

  RationedThreads threads;
  std::atomic<size_t> begun = 0;
  std::atomic<bool> is_released = false;
  std::deque<Ending> endings;
  std::deque<ReaderPool::Tenant> tenants;
  ReaderPool pool{&threads, kReadersOfHostMax};
};

TEST_CASE_METHOD(SharedPool, "Each group hears of it if their hanging jobs together hold all readers",
                 "[readers][slow]") {
  std::array<std::atomic<bool>, kReadersOfHostMax> has_heard = {};
  for (size_t i = 0; i < kReadersOfHostMax; ++i) {
    const auto on_trouble = [this, &has_heard, i] {
      if (pool.TroubleOf(tenants[i]).hold_all_readers) has_heard[i] = true;
    };
    tenants.emplace_back([](absl::string_view, absl::FunctionRef<void()> call) { call(); }, on_trouble);
  }
  for (ReaderPool::Tenant& tenant : tenants) Block(tenant, absl::Seconds(2));
  const auto have_all_heard = [&] {
    return std::ranges::all_of(has_heard, [](const auto& one) { return one.load(); });
  };
  CHECK(Soon(have_all_heard));
  is_released = true;
  for (ReaderPool::Tenant& tenant : tenants) {
    pool.Close(tenant);
    pool.Join(tenant);
  }
}

TEST_CASE_METHOD(SharedPool, "One group takes half of its host's readers, and all groups no more than all",
                 "[readers]") {
  ReaderPool::Tenant& greedy = NewTenant();
  CHECK(threads.readers == 0);
  for (size_t i = 0; i < 2 * kReadersOfHostMax; ++i) Block(greedy);
  REQUIRE(Soon([this] { return begun == kReadersOfTenantMax; }));
  CHECK(Answer(NewTenant()).get().value() == "quick");
  CHECK(begun == kReadersOfTenantMax);

  for (size_t i = 0; i < kReadersOfHostMax; ++i) Block(NewTenant());
  REQUIRE(Soon([this] { return begun == kReadersOfHostMax; }));
  for (size_t waiting = 2 * kReadersOfHostMax; waiting < kWaitingJobsMax; ++waiting) Answer(NewTenant());
  CHECK(ReasonOf(Answer(NewTenant()).get().status()) == Reason::kOverloaded);
  endings.pop_back();
  is_released = true;
  CHECK(std::ranges::all_of(endings, [](const Ending& ending) { return ending.reply.get().ok(); }));
  CHECK(threads.readers == kReadersOfHostMax);
}

TEST_CASE_METHOD(SharedPool, "A job ends at its deadline while every reader is stuck", "[readers]") {
  threads.readers_max = 1;
  ReaderPool::Tenant& tenant = NewTenant();
  // On a loaded machine, the deadline can pass before the job begins.
  while (begun == 0) {
    CHECK(ReasonOf(Block(tenant, absl::Milliseconds(50)).get().status()) == Reason::kDeadlineExceeded);
  }
  CHECK_THAT(Block(tenant, absl::Milliseconds(1)).get().status().ToString(), matchers::Contains("were busy"));
  is_released = true;
  CHECK(Answer(tenant).get().ok());
}

TEST_CASE_METHOD(SharedPool, "Once a job has missed its deadline, the newest goes first, until none waits",
                 "[readers]") {
  ReaderPool::Tenant& tenant = NewTenant();
  std::promise<void> go;
  pool.Run(tenant, {[may_go = go.get_future()] { return may_go.wait(), ""; }, endings.emplace_back().Callback()});
  for (size_t i = 1; i < kReadersOfTenantMax; ++i) Block(tenant);
  CHECK(Soon([this] { return begun == kReadersOfTenantMax - 1; }));
  std::string order;  // one reader is free for these
  for (const char name : {'a', 'b', 'c'})
    pool.Run(tenant, {[&order, name] { return order += name; }, endings.emplace_back().Callback()});
  const std::shared_future<Reply> first = endings[endings.size() - 3].reply;
  const std::shared_future<Reply> last = endings.back().reply;
  const bool misses = GENERATE(false, true);
  if (misses) Block(tenant, absl::Milliseconds(1)).wait();
  CHECK(pool.TroubleOf(tenant).is_overloaded == misses);
  go.set_value();
  first.wait();
  last.wait();
  CHECK(order == (misses ? "cba" : "abc"));
  CHECK(Soon([&] { return !pool.TroubleOf(tenant).is_overloaded; }));
}

TEST_CASE_METHOD(SharedPool, "A pool that gets no thread refuses the job, and tries again for the next", "[readers]") {
  threads.readers_max = 0;
  CHECK_THAT(Answer(NewTenant()).get().status().ToString(), matchers::Contains("no thread"));
  threads.readers_max = 1;
  CHECK(Answer(NewTenant()).get().ok());
}

TEST_CASE_METHOD(SharedPool, "A group leaves its host's pool without waiting for other groups' jobs", "[readers]") {
  threads.readers_max = 1;
  Block(NewTenant());
  REQUIRE(Soon([this] { return begun == 1; }));
  ReaderPool::Tenant& leaving = NewTenant();
  const std::shared_future<Reply> waiting = Answer(leaving);
  pool.Close(leaving);
  pool.Join(leaving);
  CHECK(ReasonOf(waiting.get().status()) == Reason::kShuttingDown);
}

// A sole voter on a database, whose scans run until its views are revoked.
struct ScannedNode {
  ScannedNode() {
    database.on_revoke = [this](const absl::Status& cause) { revocations += ReasonOf(cause) == Reason::kShuttingDown; };
    QuorumOptions options{.cluster_id = ClusterId(Uuid(1, 2)), .self = {NodeId(1), DirectoryId(Uuid(5, 1))}};
    options.initial_voters = {{options.self, {{"CONTROLLER", "host", 9001}}, 0, 1}};
    node = QuorumNode::Create(options, {.log = NewMemoryLogStore(disk.get()),
                                        .election_state = NewMemoryElectionStateStore(disk.get()),
                                        .snapshots = NewMemorySnapshotStore(),
                                        .transport = network->MakeTransport({"CONTROLLER", "host", 9001}),
                                        .log_sink = sink,
                                        .disk_state_machine = &database,
                                        .checkpoint_directory = "/checkpoints",
                                        .files = &files})
               .value();
    REQUIRE(node->Start().ok());
    REQUIRE(Soon([this] { return ProposeAndWait(*node, {{"1"}}).ok(); }));
  }
  // A node releases its log sink last.
  ~ScannedNode() {
    node.reset();
    Soon([this] { return std::shared_ptr<const void>(sink).use_count() == 2; });
  }

  void Scan(size_t count) {
    for (size_t i = 0; i < count; ++i) {
      const auto scan = [this, held = view]() -> Reply {
        ++begun;
        Soon([this] { return revocations > 0; });
        return absl::AbortedError("interrupted");
      };
      node->RunBesideApply(scan, kLong, scans.emplace_back().Callback());
    }
  }
  [[nodiscard]] bool HasViews() const { return view.use_count() > 1; }

  struct Silence final : LogSink {
    [[nodiscard]] bool Enabled(LogLevel /*level*/) const override { return false; }
    void Write(LogLevel /*level*/, absl::string_view /*component*/, absl::string_view /*line*/) override {}
  };
  std::unique_ptr<Executor> disk = ThreadExecutorFactory()->MakeSerial("disk");
  std::unique_ptr<InProcessNetwork> network = InProcessNetwork::Create(disk.get(), SystemClock());
  std::shared_ptr<Silence> sink = std::make_shared<Silence>();
  testing::SimFileSystem files{1};
  Adder state;
  testing::simulator::SimulatedDatabase database{&state, &files, "/database", [] { return Offset(); }};
  std::atomic<int> revocations = 0;
  std::atomic<size_t> begun = 0;
  std::shared_ptr<int> view = std::make_shared<int>();  // each scan holds a copy
  std::deque<Ending> scans;
  std::promise<bool> had_views;  // when the application was free to destroy its state machine
  std::unique_ptr<QuorumNode> node;
};

TEST_CASE_METHOD(ScannedNode, "Each way to end a node revokes its views, and outlasts its deferred answers",
                 "[readers]") {
  std::promise<void> go;
  const auto destroy = [this, may_go = go.get_future().share()] {
    may_go.wait();
    node.reset();
    had_views.set_value(HasViews());
  };
  const auto end = GENERATE(as<std::string>(), "Shutdown", "ShutdownAsync", "destructor", "read", "work", "done");
  CAPTURE(end);
  if (end == "read") node->ReadStale([destroy](LogPosition) { destroy(); });
  if (end == "work") node->RunBesideApply([destroy] { return destroy(), ""; }, kLong, nullptr);
  if (end == "done") node->RunBesideApply([] { return ""; }, kLong, [destroy](const Reply&) { destroy(); });
  Scan(2 * kReadersOfTenantMax);
  REQUIRE(Soon([this] { return begun >= kReadersOfTenantMax - 1; }));
  go.set_value();
  if (end == "destructor") destroy();
  if (end == "ShutdownAsync") node->ShutdownAsync(kLong, [this](const auto&) { had_views.set_value(HasViews()); });
  if (end == "Shutdown") {
    CHECK(node->Shutdown(kLong).ok());
    had_views.set_value(HasViews());
    Scan(1);
  }
  CHECK(!had_views.get_future().get());
  for (const Ending& scan : scans) CHECK(ReasonOf(scan.reply.get().status()) == Reason::kShuttingDown);
  CHECK(begun <= kReadersOfTenantMax);
  node.reset();
  CHECK(revocations == 1);
}

TEST_CASE_METHOD(ScannedNode, "Queries that hang on all readers are a problem, and lose their views",
                 "[readers][slow]") {
  std::atomic<bool> is_revoked = false;
  std::atomic<bool> may_end = false;
  database.on_revoke = [&](const absl::Status& cause) {
    is_revoked = is_revoked || ReasonOf(cause) == Reason::kOverloaded;
  };
  const auto reports = [this] {
    return std::ranges::count(node->Describe().problems, std::string("readers_hang"), &HealthProblem::kind) > 0;
  };
  for (size_t i = 1; i <= kReadersOfTenantMax; ++i) {
    const auto hang = [&] { return Soon([&] { return may_end.load(); }), ""; };
    node->RunBesideApply(hang, absl::Seconds(1), nullptr);
  }
  CHECK(Soon([&] { return is_revoked.load(); }));
  CHECK(reports());
  CHECK_FALSE(node->Describe().not_ready.empty());
  may_end = true;
  CHECK(Soon([&] { return !reports(); }));
  node.reset();
}

TEST_CASE_METHOD(ScannedNode, "A deferred answer may hold its node's last owner, but can't shut it down", "[readers]") {
  const std::shared_future<Reply> reply = scans.emplace_back().reply;
  std::shared_ptr<QuorumNode> owner = std::move(node);
  std::promise<void> go;
  const auto work = [&] {
    return [owner, may_go = go.get_future()] {
      may_go.wait();
      return owner->Shutdown(kLong).ToString();
    };
  };
  owner->RunBesideApply(work(), kLong, scans.back().Callback());
  owner.reset();
  go.set_value();
  CHECK_THAT(reply.get().value(), matchers::Contains("was called by a callback"));
}

}  // namespace
}  // namespace quorate::quorum::reader_pool_test
