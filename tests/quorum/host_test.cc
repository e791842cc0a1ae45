// Tests a node inside a misbehaving application. The application stops the node from callbacks, throws exceptions,
// hangs, or ignores results. These tests use real threads.
#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/quorum_node.h"
#include "quorate/status.h"
#include "quorate/storage_adapters.h"
#include "quorate/system.h"
#include "quorate/transport_adapters.h"
#include "raft/observer.h"
#include "support/catch.h"
#include "support/wait.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kPatience = absl::Seconds(60);

class Lines final : public LogSink {
 public:
  [[nodiscard]] bool Enabled(LogLevel) const override { return true; }
  void Write(LogLevel, absl::string_view, absl::string_view line) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    absl::StrAppend(&text_, line, "\n");
  }
  std::string text() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return text_;
  }

 private:
  std::mutex mutex_;
  std::string text_;
};

class Counter final : public StateMachine {
 public:
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    inside = true;
    const std::function<void()> now = on_apply;  // a copy, because the hook may replace itself
    if (now) now();
    for (const CommittedRecord& record : records) {
      (void)record;
      ++applied;
    }
    inside = false;
    ++calls;
    return absl::OkStatus();
  }
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    if (!next) return nullptr;
    auto source = std::make_unique<Source>(this);
    source->held = std::move(for_source);
    return std::unique_ptr<SnapshotSource>(std::move(source));
  }

  struct Source final : SnapshotSource {
    explicit Source(Counter* counter) : counter(counter) {}
    absl::StatusOr<std::optional<std::string>> Next() override {
      counter->next();
      return std::nullopt;
    }
    Counter* const counter;
    std::shared_ptr<void> held;
  };
  std::shared_ptr<void> for_source;  // the next source takes it over
  std::function<void()> on_apply;
  std::function<void()> next;  // if null, the state machine takes no snapshots
  std::atomic<bool> inside{false};
  std::atomic<int> calls{0};
  std::atomic<int> applied{0};
};

struct Host {
  explicit Host(absl::Duration apply_stall = absl::Seconds(30)) {
    options.cluster_id = ClusterId(Uuid(1, 2));
    options.self = {NodeId(1), DirectoryId(Uuid(5, 1))};
    options.initial_voters = {{options.self, {{"CONTROLLER", "host", 9001}}, 0, 1}};
    options.timeouts.apply_stall = apply_stall;
    dependencies.log = NewMemoryLogStore(disk.get());
    dependencies.election_state = NewMemoryElectionStateStore(disk.get());
    dependencies.transport = network->MakeTransport({"CONTROLLER", "host", 9001});
    dependencies.state_machine = &machine;
    dependencies.log_sink = lines;
  }
  void Create() {
    auto created = QuorumNode::Create(options, std::move(dependencies));
    REQUIRE(created.ok());
    node = *std::move(created);
  }
  // use_count orders nothing. Dropping a copy does, so the node's last steps happen before the caller's next ones.
  bool OwnsSinkAlone() const { return std::shared_ptr<const void>(lines).use_count() == 2; }
  void Lead() {
    Create();
    REQUIRE(node->Start().ok());
    while (!Propose("x", absl::Seconds(5)).ok()) std::this_thread::yield();
  }
  absl::Status Propose(std::string record, absl::Duration timeout) {
    std::promise<absl::Status> done;
    node->Propose({.records = {std::move(record)}, .timeout = timeout},
                  [&done](const absl::StatusOr<Proposed>& r) { done.set_value(r.status()); });
    return done.get_future().get();
  }

  std::unique_ptr<Executor> disk = ThreadExecutorFactory()->MakeSerial("disk");
  std::unique_ptr<InProcessNetwork> network = InProcessNetwork::Create(disk.get(), SystemClock());
  std::shared_ptr<Lines> lines = std::make_shared<Lines>();
  Counter machine;
  QuorumOptions options;
  QuorumDependencies dependencies;
  std::unique_ptr<QuorumNode> node;
};

TEST_CASE("a node can't start twice or after Shutdown", "[quorum][host]") {
  Host host;
  host.Create();
  SECTION("Shutdown comes before Start") {
    CHECK(host.node->Shutdown(absl::Seconds(1)).ok());
    CHECK(ReasonOf(host.node->Start()) == Reason::kShuttingDown);
  }
  SECTION("ShutdownAsync comes before Start") {
    host.node->ShutdownAsync(absl::Seconds(1), nullptr);
    CHECK(ReasonOf(host.node->Start()) == Reason::kShuttingDown);
  }
  SECTION("Shutdown runs concurrently with Start") {
    std::thread stopper([&] { CHECK(host.node->Shutdown(absl::Seconds(5)).ok()); });
    const absl::Status started = host.node->Start();
    CHECK((started.ok() || ReasonOf(started) == Reason::kShuttingDown));
    stopper.join();
  }
  SECTION("Start is called twice") {
    CHECK(host.node->Start().ok());
    CHECK(ReasonOf(host.node->Start()) == Reason::kInvalidArgument);
  }
  CHECK(host.node->Shutdown(absl::Seconds(5)).ok());
  CHECK_FALSE(host.Propose("x", absl::Seconds(1)).ok());
}

TEST_CASE("a null callback is allowed, and its result is dropped", "[quorum][host]") {
  Host host;
  host.Lead();
  host.node->Propose({.records = {"y"}}, nullptr);
  host.node->Propose({}, nullptr);  // an empty proposal is refused
  host.node->ReadBarrier(absl::Seconds(1), nullptr);
  host.node->ReadStale(nullptr);
  host.node->AddVoter({}, {}, nullptr);
  host.node->RemoveVoter({}, {}, nullptr);
  host.node->TransferLeadership(std::nullopt, absl::Seconds(1), nullptr);
  host.node->TakeSnapshot(nullptr);
  host.node->Unwatch(host.node->WatchLeadership(nullptr));
  host.node->Unwatch(0);  // the value of an id that the application has never assigned
  host.node->WatchLeadership(nullptr);
  CHECK(host.Propose("z", absl::Seconds(5)).ok());
  CHECK(host.machine.applied == 3);
  host.node->ShutdownAsync(absl::Seconds(1), nullptr);
  CHECK(host.node->Shutdown(absl::Seconds(5)).ok());
}

TEST_CASE("Shutdown is refused inside a callback, and the node keeps running", "[quorum][host]") {
  Host host;
  std::promise<absl::Status> on_fault;
  host.dependencies.on_fault = [&](const absl::Status&) { on_fault.set_value(host.node->Shutdown(absl::Seconds(1))); };
  host.Lead();
  std::promise<absl::Status> refused;
  host.node->ReadBarrier(absl::Seconds(5), [&](const absl::StatusOr<Offset>&) {
    refused.set_value(host.node->Shutdown(absl::Seconds(1)));
  });
  CHECK(ReasonOf(refused.get_future().get()) == Reason::kRefused);
  CHECK(host.Propose("y", absl::Seconds(5)).ok());
  host.node->ReadStale([](LogPosition) { throw std::runtime_error("the host's own bug"); });
  CHECK(ReasonOf(on_fault.get_future().get()) == Reason::kRefused);
  CHECK(host.node->Shutdown(absl::Seconds(5)).ok());
}

TEST_CASE("a node still shuts down cleanly after its fault callback throws", "[quorum][host]") {
  Host host;
  std::promise<void> told;
  host.dependencies.on_fault = [&](const absl::Status&) {
    told.set_value();
    throw std::runtime_error("again");
  };
  host.Lead();
  host.node->ReadStale([](LogPosition) { throw std::runtime_error("once"); });
  told.get_future().get();
  CHECK_FALSE(host.node->Describe().fault.ok());
  CHECK(host.node->Shutdown(absl::Seconds(5)).ok());
}

// Runs `during_turn` once, at the start of the strand's first turn after `armed` is set.
struct BusyStrand final : raft::Observer {
  void OnStep(const raft::EngineCore&, const raft::Effects&) override {}
  void OnTurn(bool begins) override {
    if (begins && armed.exchange(false)) during_turn();
  }
  std::function<void()> during_turn;
  std::atomic<bool> armed{false};
};

TEST_CASE("F-H01: nothing is applied after a failure, even while the strand is busy", "[quorum][host]") {
  BusyStrand strand;
  std::promise<void> open;
  std::promise<void> drained;
  std::vector<absl::Status> results;
  Host host;
  host.dependencies.observer = &strand;
  host.Lead();
  const auto fail = [opened = open.get_future().share()] {
    opened.wait();
    throw std::runtime_error("the first cause");
  };
  const auto commit = [&] {
    const Offset before = host.node->Describe().high_watermark;
    host.node->Propose({.records = {"y"}, .timeout = kPatience}, [&](const auto& r) { results.push_back(r.status()); });
    CHECK(testing::WaitUntil([&] { return host.node->Describe().high_watermark > before; }, kPatience));
  };
  SECTION("Apply fails") {
    host.machine.on_apply = [&] {
      host.machine.on_apply = nullptr;
      fail();
    };
  }
  SECTION("a callback fails") {
    host.node->ReadStale([&](LogPosition) { fail(); });
  }
  for (int i = 0; i < 3; ++i) commit();
  host.node->ReadStale([](LogPosition) { throw std::runtime_error("a later cause"); });
  host.node->ReadStale([&](LogPosition) { drained.set_value(); });
  strand.during_turn = [&] {
    open.set_value();
    drained.get_future().wait();
  };
  strand.armed = true;
  CHECK(testing::WaitUntil([&] { return !host.node->Describe().fault.ok(); }, kPatience));
  CHECK(absl::StrContains(host.node->Describe().fault.message(), "the first cause"));
  CHECK(host.node->Shutdown(kPatience).ok());
  CHECK(host.machine.applied == 1);  // the record of Lead
  CHECK(results.size() == 3);
  for (const absl::Status& result : results) CHECK(ReasonOf(result) == Reason::kHalted);
}

TEST_CASE("after a callback destroys its node, the node stops and no longer calls the state machine",
          "[quorum][host]") {
  Host host;
  host.Lead();
  std::promise<int> gone;
  std::promise<absl::Status> pending;
  SECTION("in the callback of a read") {
    host.node->ReadBarrier(absl::Seconds(5), [&](const absl::StatusOr<Offset>&) {
      host.node->Propose({.records = {"y"}}, [&](const absl::StatusOr<Proposed>& r) { pending.set_value(r.status()); });
      host.node.reset();
      gone.set_value(host.machine.calls);
    });
  }
  SECTION("in Apply") {
    host.machine.on_apply = [&] {
      host.machine.on_apply = nullptr;
      host.node.reset();
      gone.set_value(host.machine.calls + 1);
    };
    host.node->Propose({.records = {"y"}}, [&](const absl::StatusOr<Proposed>& r) { pending.set_value(r.status()); });
  }
  const int calls = gone.get_future().get();
  (void)pending.get_future().get();  // the pending proposal's callback must still run
  // The log sink is the last thing that a node releases. When the test is the sink's only owner, the node has ended.
  CHECK(testing::WaitUntil([&] { return host.OwnsSinkAlone(); }, kPatience));
  CHECK(host.machine.calls <= calls);
}

TEST_CASE("a callback may hold the last reference to its node", "[quorum][host]") {
  Host host;
  host.dependencies.snapshots = NewMemorySnapshotStore();
  host.Lead();
  std::shared_ptr<QuorumNode> node = std::move(host.node);
  std::promise<void> release;
  const std::shared_future<void> released(release.get_future());
  uint64_t watcher = 0;
  SECTION("a completion") {
    node->Propose({.records = {"y"}}, [node, released](const absl::StatusOr<Proposed>&) { released.wait(); });
  }
  SECTION("a stale read") {
    node->ReadStale([node, released](LogPosition) { released.wait(); });
  }
  SECTION("a watcher that removes itself") {
    watcher = node->WatchLeadership([node, released, &watcher](const Leadership&) {
      released.wait();
      node->Unwatch(watcher);
    });
  }
  SECTION("a snapshot's source") {
    host.machine.for_source = node;
    host.machine.next = [released] { released.wait(); };
    node->TakeSnapshot(nullptr);
  }
  node.reset();
  release.set_value();
  CHECK(testing::WaitUntil([&] { return host.OwnsSinkAlone(); }, kPatience));
}

TEST_CASE("F-H02: no success callback runs while Apply is stuck", "[quorum][host]") {
  Host host(/*apply_stall=*/absl::Milliseconds(50));
  host.Lead();
  std::promise<void> open;
  std::shared_future<void> opened(open.get_future());
  host.machine.on_apply = [&] {
    opened.wait();
    host.machine.on_apply = nullptr;
  };
  std::atomic<int> beside{0};
  std::atomic<int> well{0};
  std::promise<void> late;
  const auto count = [&](const absl::Status& status) {
    if (status.ok()) ++well;
    if (status.ok() && host.machine.inside) ++beside;
  };
  host.node->Propose({.records = {"y"}, .timeout = kPatience}, [&](const auto& r) { count(r.status()); });
  while (!host.machine.inside) std::this_thread::yield();
  for (int i = 0; i < 10; ++i) {
    host.node->ReadStale([&](LogPosition) { count(absl::OkStatus()); });
    // The next two calls don't depend on the stuck record "y". Even so, they must wait for Apply before they succeed.
    host.node->TakeSnapshot([&](const auto& r) { count(r.status()); });
    host.node->TransferLeadership(NodeId(1), kPatience, [&](const auto& r) { count(r); });
  }
  host.node->Propose({.records = {"z"}, .timeout = absl::Milliseconds(200)}, [&](const auto& r) {
    CHECK(ReasonOf(r.status()) == Reason::kDeadlineExceeded);
    late.set_value();
  });
  late.get_future().get();  // the timeout is reported on another thread while Apply is stuck
  CHECK(host.machine.inside);
  CHECK(well == 0);
  open.set_value();
  while (host.machine.applied < 3) std::this_thread::yield();
  CHECK(host.node->Shutdown(absl::Seconds(10)).ok());
  CHECK(well > 10);
  CHECK(beside == 0);
}

TEST_CASE("Shutdown logs that it waits for the running Apply call, and skips the queued calls", "[quorum][host]") {
  Host host;
  host.Lead();
  std::atomic<bool> hold{true};
  std::atomic<int> entered{0};
  host.machine.on_apply = [&] {
    ++entered;
    while (hold) std::this_thread::yield();
  };
  // Propose several large batches. Apply blocks in its first call, so the rest queue up.
  for (int i = 0; i < 10; ++i) {
    host.node->Propose({.records = std::vector<std::string>(20'000, "1"), .timeout = kPatience}, nullptr);
  }
  while (entered == 0) std::this_thread::yield();
  std::promise<absl::Status> stopped;
  std::thread stopper([&] { stopped.set_value(host.node->Shutdown(absl::Milliseconds(50))); });
  CHECK(testing::WaitUntil([&] { return absl::StrContains(host.lines->text(), "event=shutdown_waits"); }, kPatience));
  CHECK(absl::StrContains(host.lines->text(), "the state machine's Apply at offsets "));
  hold = false;
  (void)stopped.get_future().get();
  stopper.join();
  CHECK(entered == 1);
}

TEST_CASE("Shutdown logs when it waits for a SnapshotSource", "[quorum][host]") {
  Host host;
  host.dependencies.snapshots = NewMemorySnapshotStore();
  std::atomic<bool> entered{false};
  std::atomic<bool> hold{true};
  host.machine.next = [&] {
    entered = true;
    while (hold) std::this_thread::yield();
  };
  host.Lead();
  host.node->TakeSnapshot(nullptr);
  while (!entered) std::this_thread::yield();
  std::thread stopper([&] { CHECK(host.node->Shutdown(absl::Milliseconds(50)).ok()); });
  CHECK(testing::WaitUntil([&] { return absl::StrContains(host.lines->text(), "for=\"the snapshot's source\""); },
                           kPatience));
  hold = false;
  stopper.join();
}

TEST_CASE("pending stale reads are bounded, and a refused read gets an error", "[quorum][host]") {
  Host host;
  host.Lead();
  std::promise<void> open;
  std::shared_future<void> opened(open.get_future());
  host.machine.on_apply = [&] { opened.wait(); };
  host.node->Propose({.records = {"y"}}, nullptr);
  while (!host.machine.inside) std::this_thread::yield();
  std::atomic<int> refused{0};
  std::atomic<int> answered{0};
  constexpr int kCalls = 100'000;
  for (int i = 0; i < kCalls; ++i) {
    host.node->ReadStale([&](LogPosition at) { ++(at.end == kNoOffset ? refused : answered); });
  }
  CHECK(answered == 0);
  CHECK(refused > 10'000);
  open.set_value();
  CHECK(host.node->Shutdown(absl::Seconds(30)).ok());
  CHECK(refused + answered == kCalls);
}

}  // namespace
}  // namespace quorate::quorum
