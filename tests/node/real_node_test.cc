// One node as hosts run it: threads, sockets, gRPC and a real disk.
#include <atomic>
#include <filesystem>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "quorate/admin_client.h"
#include "quorate/consumer.h"
#include "quorate/node.h"
#include "quorate/producer.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "support/wait.h"

namespace quorate {
namespace {

struct Host {
  Host() {
    static std::atomic<int> number{0};
    directory = std::filesystem::temp_directory_path() /
                ("quorate-node-" + std::to_string(SystemRandom()->Next()) + "-" + std::to_string(++number));
    options.id = NodeId(1);
    options.is_broker = options.is_controller = true;
    options.listeners = {{"PLAINTEXT", "127.0.0.1", 0}, {"CONTROLLER", "127.0.0.1", 0}};
    options.controller_listener_names = {"CONTROLLER"};
    options.bootstrap_servers = {{"CONTROLLER", "127.0.0.1", 1}};
    options.log_dirs = {directory.string()};
    options.metadata_segment_bytes = 8u << 20;
    DirectoryIdentity identity;
    identity.cluster_id = ClusterId(Uuid(21, 22));
    identity.node_id = NodeId(1);
    identity.directory_id = DirectoryId(Uuid(23, 24));
    // A voter doesn't call itself: the port may be one that nobody has.
    identity.initial_voters = {Voter{{NodeId(1), identity.directory_id}, {{"CONTROLLER", "127.0.0.1", 1}}, 0, 1}};
    const absl::Status formatted = FormatDirectory(PosixFileSystem(), directory.string(), identity);
    INFO(formatted.ToString());
    REQUIRE(formatted.ok());
  }
  ~Host() {
    node.reset();
    std::filesystem::remove_all(directory);
  }

  void Start(NodeDependencies dependencies = {}) {
    absl::StatusOr<std::unique_ptr<Node>> made = Node::Create(options, std::move(dependencies));
    INFO(made.status().ToString());
    REQUIRE(made.ok());
    node = *std::move(made);
    const absl::Status started = node->Start();
    INFO(started.ToString());
    REQUIRE(started.ok());
    const absl::Status usable = node->WaitUntilQuorumUsable(absl::Seconds(30));
    INFO(usable.ToString());
    CHECK(usable.ok());
    const absl::Status running = node->WaitUntilBrokerRunning(absl::Seconds(30));
    INFO(running.ToString());
    CHECK(running.ok());
  }

  std::unique_ptr<AdminClient> Admin(absl::Duration timeout = absl::Seconds(20)) {
    AdminClientOptions admin;
    admin.timeout = timeout;
    for (const Endpoint& endpoint : node->bound_endpoints()) admin.servers.push_back(endpoint);
    return *AdminClient::Create(std::move(admin));
  }

  std::filesystem::path directory;
  NodeOptions options;
  std::unique_ptr<Node> node;
};

TEST_CASE("A node of its own starts, serves the admin client over TCP, keeps what it was told, and stops in order") {
  Host host;
  host.Start();
  {
    const std::unique_ptr<AdminClient> admin = host.Admin();
    NewTopic topic;
    topic.name = "email.send";
    topic.partitions = 2;
    topic.replication_factor = 1;
    const auto created = admin->CreateTopics({topic, topic}, false);
    INFO(created.status().ToString());
    REQUIRE(created.ok());
    topic.partitions = 1;
    const auto made = admin->CreateTopics({topic}, false);
    REQUIRE(made.ok());
    const auto names = admin->ListTopics();
    REQUIRE(names.ok());
    CHECK(names->names == std::vector<std::string>{"email.send"});
    CHECK_FALSE(names->stale);
    const auto quorum = admin->DescribeQuorum();
    INFO(quorum.status().ToString());
    REQUIRE(quorum.ok());
    CHECK(quorum->leader == NodeId(1));
    CHECK(quorum->role == ReplicaRole::kLeader);
    const auto cluster = admin->DescribeCluster();
    REQUIRE(cluster.ok());
    REQUIRE(cluster->brokers.size() == 1);
    CHECK_FALSE(cluster->brokers[0].fenced);
  }
  const absl::Status stopped = host.node->Shutdown(absl::Seconds(20));
  INFO(stopped.ToString());
  CHECK(stopped.ok());
  CHECK(host.node->Shutdown(absl::Seconds(1)).ok());
  CHECK(host.node->status().broker == BrokerState::kNotRunning);
  CHECK(host.node->start_backoff() == absl::ZeroDuration());
  // What is asked of it now is answered, once.
  std::promise<void> answered;
  host.node->DeleteTopics({"email.send"}, absl::Seconds(5), [&](absl::StatusOr<std::vector<TopicResult>> late) {
    CHECK(ReasonOf(late.status()) == Reason::kShuttingDown);
    answered.set_value();
  });
  CHECK(answered.get_future().wait_for(std::chrono::seconds(10)) == std::future_status::ready);
  std::promise<void> refused;
  host.node->TakeSnapshot([&](const absl::StatusOr<LogPosition>& taken) {
    CHECK(ReasonOf(taken.status()) == Reason::kShuttingDown);
    refused.set_value();
  });
  CHECK(refused.get_future().wait_for(std::chrono::seconds(10)) == std::future_status::ready);
  host.node->SuspectLeader(NodeId(1));
  host.node.reset();

  host.Start();
  CHECK(host.node->image()->FindTopic("email.send").has_value());
}

TEST_CASE(
    "Calls from other threads while the node shuts down: each is answered once, none touches what is gone (F-H05)") {
  Host host;
  host.Start();
  std::atomic<bool> over{false};
  std::atomic<int> asked{0};
  std::atomic<int> answered{0};
  std::vector<std::thread> callers;
  for (int i = 0; i < 2; ++i) {
    callers.emplace_back([&] {
      while (!over) {
        ++asked;
        host.node->DeleteTopics({"nothing"}, absl::Seconds(5),
                                [&](absl::StatusOr<std::vector<TopicResult>>) { ++answered; });
        (void)host.node->DescribeQuorum();
        (void)host.node->status();
      }
    });
  }
  while (answered < 100) std::this_thread::yield();
  const absl::Status stopped = host.node->Shutdown(absl::InfiniteDuration());
  INFO(stopped.ToString());
  CHECK(stopped.ok());
  over = true;
  for (std::thread& caller : callers) caller.join();
  CHECK(answered == asked);
}

TEST_CASE("A port in use and a directory in use are refused at once, and nothing stays behind") {
  Host host;
  host.Start();
  Host other;
  other.options.listeners[0].port = host.node->bound_endpoints()[0].port;
  absl::StatusOr<std::unique_ptr<Node>> second = Node::Create(other.options, {});
  REQUIRE(second.ok());
  const absl::Status taken = (*second)->Start();
  INFO(taken.ToString());
  CHECK(ReasonOf(taken) == Reason::kInUse);

  const absl::StatusOr<std::unique_ptr<Node>> same = Node::Create(host.options, {});
  CHECK(ReasonOf(same.status()) == Reason::kInUse);
}

// One of three voters; the others don't exist.
void StartAlone(Host& host) {
  std::filesystem::remove_all(host.directory);
  DirectoryIdentity identity;
  identity.cluster_id = ClusterId(Uuid(21, 22));
  identity.node_id = NodeId(1);
  identity.directory_id = DirectoryId(Uuid(23, 24));
  identity.initial_voters.emplace();
  for (int32_t id = 1; id <= 3; ++id) {
    const DirectoryId directory = id == 1 ? identity.directory_id : DirectoryId(Uuid(25, static_cast<uint64_t>(id)));
    identity.initial_voters->push_back(Voter{{NodeId(id), directory}, {{"CONTROLLER", "127.0.0.1", 1}}, 0, 1});
  }
  REQUIRE(FormatDirectory(PosixFileSystem(), host.directory.string(), identity).ok());
  host.node = *Node::Create(host.options, {});
  REQUIRE(host.node->Start().ok());
}

TEST_CASE("Shutdown ends the waits of other threads, and what was shut down isn't waited for") {
  Host host;
  StartAlone(host);
  std::promise<void> begun;
  std::thread waiter([&] {
    begun.set_value();
    CHECK(ReasonOf(host.node->WaitUntilBrokerRunning(absl::Minutes(5))) == Reason::kShuttingDown);
  });
  begun.get_future().wait();
  const Instant before = SystemClock()->Now();
  CHECK(host.node->Shutdown(absl::ZeroDuration()).ok());
  waiter.join();
  CHECK(ReasonOf(host.node->WaitUntilQuorumUsable(absl::Minutes(5))) == Reason::kShuttingDown);
  CHECK(SystemClock()->Now() - before < absl::Seconds(60));
}

TEST_CASE("Shutdown that comes while the node starts waits for that, and then ends it") {
  Host host;
  for (int i = 0; i < 5; ++i) {
    host.node = *Node::Create(host.options, {});
    std::promise<void> begun;
    std::thread starter([&] {
      begun.set_value();
      const absl::Status started = host.node->Start();
      // Too late, or in time to be ended.
      CHECK((started.ok() || ReasonOf(started) == Reason::kInvalidArgument));
    });
    begun.get_future().wait();
    host.node->Shutdown(absl::ZeroDuration()).IgnoreError();
    starter.join();
    CHECK_FALSE(host.node->status().running);
    CHECK(host.node->bound_endpoints().empty());
    host.node.reset();
  }
}

TEST_CASE("An admin client hears from a node without a majority why nothing happens, and that nothing happened") {
  Host host;
  StartAlone(host);
  NewTopic topic;
  topic.name = "orders";
  for (int i = 0; i < 3; ++i) {
    const auto created = host.Admin(absl::Seconds(2))->CreateTopics({topic}, false);
    REQUIRE_FALSE(created.ok());
    INFO(created.status().ToString());
    CHECK(ReasonOf(created.status()) == Reason::kNoLeader);
    CHECK(OutcomeOf(created.status()) == Outcome::kNotApplied);
    CHECK(absl::StrContains(created.status().message(), "reaches 1 of 3 voters"));
  }
  // Kafka's request for this has no timeout.
  const auto altered =
      host.Admin(absl::Seconds(2))->AlterConfigs({{{.name = "orders"}, {{.key = "segment.ms"}}}}, false);
  CHECK(OutcomeOf(altered.status()) == Outcome::kNotApplied);
}

TEST_CASE("The admin client says which server it can't reach, within its timeout") {
  AdminClientOptions options;
  options.servers = {{"", "127.0.0.1", 1}};
  options.timeout = absl::Milliseconds(500);
  const auto admin = AdminClient::Create(std::move(options));
  REQUIRE(admin.ok());
  const Instant before = SystemClock()->Now();
  const auto names = (*admin)->ListTopics();
  REQUIRE_FALSE(names.ok());
  CHECK(SystemClock()->Now() - before < absl::Seconds(10));
  INFO(names.status().ToString());
  CHECK(absl::StrContains(names.status().message(), "can't connect to 127.0.0.1:1"));
  CHECK(absl::StrContains(names.status().message(), "is the node running?"));
}

// ---- A process that may start no more threads ---------------------------------------------------------------

// Makes `left` more executors, and then throws as std::thread does.
struct ScarceThreads final : ExecutorFactory {
  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override {
    if (left-- > 0) return ThreadExecutorFactory()->MakeSerial(name);
    throw std::system_error(std::make_error_code(std::errc::resource_unavailable_try_again));
  }
  std::atomic<int> left{1000};
};

// The monitor starts its thread only for a sink that is enabled.
struct EnabledSink final : LogSink {
  [[nodiscard]] bool Enabled(LogLevel) const override { return true; }
  void Write(LogLevel, absl::string_view, absl::string_view) override {}
};

TEST_CASE("Create or Start returns an error, whichever thread the system refuses", "[no-threads]") {
  ScarceThreads threads;
  const Host spare;  // lends its path to a second data directory, which needs threads of its own
  std::filesystem::remove_all(spare.directory);
  const DirectoryIdentity second{ClusterId(Uuid(21, 22)), NodeId(1), DirectoryId(Uuid(25, 26))};
  REQUIRE(FormatDirectory(PosixFileSystem(), spare.directory.string(), second).ok());
  Host host;
  host.options.log_dirs.push_back(spare.directory.string());
  host.options.http_listener = "127.0.0.1:0";
  for (int allowed = 0;; ++allowed) {
    CAPTURE(allowed);
    threads.left = allowed;
    absl::Status status;
    CHECK_NOTHROW([&] {
      const auto node =
          Node::Create(host.options, {.executors = &threads, .log_sink = std::make_shared<EnabledSink>()});
      status = node.ok() ? (*node)->Start() : node.status();
    }());
    INFO(status);
    if (threads.left >= 0) {
      CHECK(status.ok());
      break;
    }
    CHECK(ReasonOf(status) == Reason::kOverloaded);
  }
  host.Start();
}

TEST_CASE("A running node that gets no more threads fails only the calls that need one", "[no-threads]") {
  ScarceThreads threads;
  Host host;
  host.Start({.executors = &threads});
  threads.left = 0;
  SECTION("a producer or a consumer is refused") {
    CHECK(ReasonOf(Producer::Create(host.node.get(), {}).status()) == Reason::kOverloaded);
    CHECK(ReasonOf(Consumer::Create(host.node.get(), {}).status()) == Reason::kOverloaded);
    threads.left = 1;
    CHECK(Producer::Create(host.node.get(), {}).ok());
  }
  SECTION("metrics come without a survey") {
    CHECK_FALSE(host.node->CollectMetrics().empty());
    threads.left = 1;
    CHECK_FALSE(host.node->CollectMetrics().empty());
  }
  CHECK(threads.left == 0);  // the later call has started the thread
  CHECK(host.node->status().fault.ok());
}

// ---- A host that throws, stops and lets go where it shouldn't (F-H01) ---------------------------------------

class Calling final : public MetadataPublisher {
 public:
  explicit Calling(std::function<void()> call) : call_(std::move(call)) {}
  void OnMetadata(const MetadataImagePtr&, const MetadataDelta&) override { call_(); }

 private:
  const std::function<void()> call_;
};

TEST_CASE("A publisher that throws before its node runs, or while it starts, stops the node") {
  Host host;
  host.node = *Node::Create(host.options, {});
  const auto add = [&] {
    host.node->AddPublisher(std::make_shared<Calling>([] { throw std::runtime_error("not today"); }));
  };
  absl::Status fault;
  SECTION("before") {
    add();
    fault = host.node->Start();
  }
  SECTION("while") {
    std::thread adder(add);
    fault = host.node->Start();
    adder.join();
  }
  // It may have come late.
  if (fault.ok()) {
    CHECK(testing::WaitUntil([&] { return !host.node->status().fault.ok(); }, absl::Seconds(60)));
    fault = host.node->status().fault;
  }
  INFO(fault);
  CHECK(absl::StrContains(fault.message(), "a metadata publisher failed: threw not today"));
}

TEST_CASE("What a host's callbacks must not do is refused, what they throw stops the node, and a null one is no call") {
  Host host;
  host.Start();
  std::promise<absl::Status> refused;
  host.node->DeleteTopics({"nothing"}, absl::Seconds(5), [&](const absl::StatusOr<std::vector<TopicResult>>&) {
    refused.set_value(host.node->Shutdown(absl::Seconds(1)));
  });
  CHECK(ReasonOf(refused.get_future().get()) == Reason::kRefused);
  host.node->AddPublisher(nullptr);
  host.node->WatchLeadership(nullptr);
  host.node->CreateTopics({}, false, absl::Seconds(5), nullptr);
  host.node->DeleteTopics({}, absl::Seconds(5), nullptr);
  host.node->TransferLeadership(std::nullopt, absl::Seconds(5), nullptr);
  host.node->TakeSnapshot(nullptr);
  host.node->BeginControlledShutdown(absl::Seconds(5), nullptr);
  CHECK(host.node->status().fault.ok());
  host.node->TakeSnapshot([](const absl::StatusOr<LogPosition>&) { throw std::runtime_error("not today"); });
  CHECK(testing::WaitUntil([&] { return !host.node->status().fault.ok(); }, absl::Seconds(60)));
  (void)host.node->Shutdown(absl::Seconds(5));
}

TEST_CASE("A node that one of its publishers destroys ends behind its back, and gives its directory free") {
  Host host;
  host.Start();
  std::promise<void> gone;
  std::atomic<int> calls{0};
  host.node->AddPublisher(std::make_shared<Calling>([&] {
    if (++calls > 1) return;
    host.node.reset();
    gone.set_value();
  }));
  gone.get_future().wait();
  absl::Status opened;
  CHECK(testing::WaitUntil(
      [&] {
        opened = Node::Create(host.options, {}).status();
        return ReasonOf(opened) != Reason::kInUse;
      },
      absl::Seconds(60)));
  INFO(opened);
  CHECK(opened.ok());
  CHECK(calls == 1);
}

TEST_CASE("A callback may hold the last reference to its Node") {
  Host host;
  host.Start();
  std::shared_ptr<Node> node = std::move(host.node);
  std::promise<void> release;
  const std::shared_future<void> released(release.get_future());
  uint64_t id = 0;
  SECTION("a request's completion") {
    node->DeleteTopics({"nothing"}, absl::Seconds(5),
                       [node, released](const absl::StatusOr<std::vector<TopicResult>>&) { released.wait(); });
  }
  SECTION("a snapshot's completion") {
    node->TakeSnapshot([node, released](const absl::StatusOr<LogPosition>&) { released.wait(); });
  }
  SECTION("a watcher that removes itself") {
    id = node->WatchLeadership([node, released, &id](const Leadership&) {
      released.wait();
      node->UnwatchLeadership(id);
    });
  }
  SECTION("a publisher that removes itself") {
    id = node->AddPublisher(std::make_shared<Calling>([node, released, &id] {
      released.wait();
      node->RemovePublisher(id);
    }));
  }
  node.reset();
  release.set_value();
  CHECK(testing::WaitUntil([&] { return Node::Create(host.options, {}).ok(); }, absl::Seconds(60)));
}

}  // namespace
}  // namespace quorate
