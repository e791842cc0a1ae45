// Tests TestCluster, which runs nodes in this process with real threads, sockets and files.
#include "quorate/test_cluster.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "quorate/consumer.h"
#include "quorate/producer.h"
#include "quorate/status.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace quorate {
namespace {

std::unique_ptr<TestCluster> Make(TestClusterOptions options = {}) {
  absl::StatusOr<std::unique_ptr<TestCluster>> cluster = TestCluster::Create(std::move(options));
  INFO(cluster.status());
  REQUIRE(cluster.ok());
  return *std::move(cluster);
}

// Points TMPDIR at a private directory for the lifetime of this object.
class OwnPlace {
 public:
  OwnPlace() {
    if (const char* former = std::getenv("TMPDIR")) former_ = former;
    ::setenv("TMPDIR", directory_.path().c_str(), 1);
  }
  ~OwnPlace() {
    if (former_) {
      ::setenv("TMPDIR", former_->c_str(), 1);
    } else {
      ::unsetenv("TMPDIR");
    }
  }
  [[nodiscard]] bool empty() const { return std::filesystem::is_empty(directory_.path()); }

 private:
  std::optional<std::string> former_;
  const testing::TempDir directory_;
};

// Blocks until the record's result arrives.
absl::StatusOr<RecordPosition> Send(Producer& producer, const ProducerRecord& record) {
  std::promise<absl::StatusOr<RecordPosition>> stored;
  producer.Send(record, [&](absl::StatusOr<RecordPosition> result) { stored.set_value(std::move(result)); });
  return stored.get_future().get();
}

std::vector<std::string> ReadAll(Node* node, const std::string& topic, size_t count) {
  const std::unique_ptr<Consumer> consumer = *Consumer::Create(node, {});
  REQUIRE(consumer->Assign({{topic, 0}}, ReadFrom::Beginning()).ok());
  std::vector<std::string> values;
  for (int tries = 0; tries < 60 && values.size() < count; ++tries) {
    const absl::StatusOr<Consumer::Polled> polled = consumer->Poll(absl::Seconds(1));
    INFO(polled.status());
    REQUIRE(polled.ok());
    for (const auto& [partition, fetched] : *polled) {
      for (const ConsumerRecord& record : fetched.records) values.emplace_back(*record.value);
    }
  }
  return values;
}

TEST_CASE("A single-node cluster keeps its records through a crash, and leaves no files behind") {
  const OwnPlace place;
  std::unique_ptr<TestCluster> cluster = Make();
  CHECK_FALSE(place.empty());
  REQUIRE(cluster->CreateTopic({.name = "orders"}).ok());
  CHECK(KafkaErrorOf(cluster->CreateTopic({.name = "orders"})) == 36);
  const std::string address = cluster->bootstrap_servers();
  std::unique_ptr<Producer> producer = *Producer::Create(cluster->node(1), {});
  for (int i = 0; i < 100; ++i) REQUIRE(Send(*producer, {.topic = "orders", .value = std::to_string(i)}).ok());
  cluster->Kill(1);
  CHECK(cluster->node(1) == nullptr);
  CHECK(ReasonOf(Send(*producer, {.topic = "orders"}).status()) == Reason::kShuttingDown);
  const absl::Status started = cluster->Start(1);
  INFO(started);
  REQUIRE(started.ok());
  CHECK(ReasonOf(cluster->Start(1)) == Reason::kInvalidArgument);
  CHECK(cluster->bootstrap_servers() == address);
  CHECK(ReadAll(cluster->node(1), "orders", 100).size() == 100);
  cluster.reset();
  CHECK(place.empty());
}

TEST_CASE("A producer shared by several threads keeps each thread's order, and Flush waits for all records") {
  const std::unique_ptr<TestCluster> cluster = Make();
  REQUIRE(cluster->CreateTopic({.name = "orders"}).ok());
  const std::unique_ptr<Producer> producer = *Producer::Create(cluster->node(1), {});
  constexpr int kThreads = 4;
  constexpr int kRecords = 5000;
  std::atomic<int> stored{0};
  std::vector<std::thread> threads;
  for (int thread = 0; thread < kThreads; ++thread) {
    threads.emplace_back([&, thread] {
      for (int i = 0; i < kRecords; ++i) {
        producer->Send({.topic = "orders", .value = std::to_string(thread) + ":" + std::to_string(i)},
                       [&](const absl::StatusOr<RecordPosition>& result) { stored += result.ok() ? 1 : 0; });
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  REQUIRE(producer->Flush(absl::Seconds(60)).ok());
  CHECK(stored == kThreads * kRecords);
  std::vector<int> next(kThreads, 0);
  for (const std::string& value : ReadAll(cluster->node(1), "orders", kThreads * kRecords)) {
    const size_t colon = value.find(':');
    REQUIRE(std::stoi(value.substr(colon + 1)) == next[std::stoul(value)]++);
  }
  for (const int each : next) CHECK(each == kRecords);
  // Flush is refused inside a callback, because it would wait for that callback.
  std::promise<absl::Status> within;
  producer->Send({.topic = "orders"},
                 [&](const absl::StatusOr<RecordPosition>&) { within.set_value(producer->Flush(absl::Seconds(60))); });
  CHECK(ReasonOf(within.get_future().get()) == Reason::kRefused);
}

TEST_CASE("A blocked callback makes the producer's buffer fill up, and SendOrWait loses no record") {
  const std::unique_ptr<TestCluster> cluster = Make();
  REQUIRE(cluster->CreateTopic({.name = "orders"}).ok());
  const std::unique_ptr<Producer> producer = *Producer::Create(cluster->node(1), {.buffer_bytes = 10'000});
  std::promise<void> go_on;
  producer->Send({.topic = "orders", .value = "0"},
                 [gate = go_on.get_future()](const absl::StatusOr<RecordPosition>&) { gate.wait(); });
  size_t sent = 1;
  const auto send = [&](absl::Duration timeout) {
    return producer->SendOrWait({.topic = "orders", .value = std::to_string(sent)}, nullptr, timeout).ok();
  };
  while (sent < 1000 && send(absl::Milliseconds(50))) ++sent;
  CHECK(sent < 110);
  // The records below can never fit, so the producer rejects them. Their callbacks queue behind the blocked callback.
  // Once 4096 callbacks are queued, the producer delays each further Send by a millisecond.
  const auto before = std::chrono::steady_clock::now();
  const std::string large(10'000, 'x');
  for (int i = 0; i < 4096 + 200; ++i) {
    producer->Send({.topic = "orders", .value = large}, [](const absl::StatusOr<RecordPosition>&) {});
  }
  CHECK(std::chrono::steady_clock::now() - before >= std::chrono::milliseconds(200));
  go_on.set_value();
  for (; sent < 2000; ++sent) REQUIRE(send(absl::Minutes(1)));
  const std::vector<std::string> values = ReadAll(cluster->node(1), "orders", sent);
  REQUIRE(values.size() == sent);
  for (size_t i = 0; i < sent; ++i) REQUIRE(values[i] == std::to_string(i));
}

TEST_CASE("Callbacks run one at a time and in order while another thread destroys their producer") {
  const std::unique_ptr<TestCluster> cluster = Make();
  REQUIRE(cluster->CreateTopic({.name = "orders"}).ok());
  std::unique_ptr<Producer> producer = *Producer::Create(cluster->node(1), {});
  std::promise<void> first_runs;
  std::promise<void> go_on;
  std::atomic<int> finished{0};
  std::atomic<int> finished_before_second{-1};
  producer->Send({.topic = "orders"}, [&, gate = go_on.get_future()](const absl::StatusOr<RecordPosition>&) {
    first_runs.set_value();
    gate.wait();
    ++finished;
  });
  first_runs.get_future().wait();
  producer->Send({.topic = "orders"},
                 [&](const absl::StatusOr<RecordPosition>&) { finished_before_second = finished++; });
  const std::future<void> destroyed = std::async(std::launch::async, [&] { producer.reset(); });
  CHECK(destroyed.wait_for(std::chrono::milliseconds(100)) == std::future_status::timeout);
  go_on.set_value();
  destroyed.wait();
  CHECK(finished_before_second == 1);
}

TEST_CASE("A pending record's callback still runs after any number of Flush calls have timed out") {
  const std::unique_ptr<TestCluster> cluster = Make();
  REQUIRE(cluster->CreateTopic({.name = "orders"}).ok());
  std::unique_ptr<Producer> producer = *Producer::Create(cluster->node(1), {});
  std::atomic<int> completed{0};
  // The topic lacks this partition, so the record waits.
  producer->Send({.topic = "orders", .partition = 7}, [&](const absl::StatusOr<RecordPosition>&) { ++completed; });
  for (int i = 0; i < 300'000 && completed == 0; ++i) producer->Flush(absl::ZeroDuration()).IgnoreError();
  SECTION("the producer is destroyed") { producer.reset(); }
  SECTION("the record fails") { CHECK(producer->Flush(absl::Minutes(1)) == absl::OkStatus()); }
  CHECK(completed == 1);
}

TEST_CASE("On every node, Assign resolves the end offset before it returns, and Wake interrupts a Poll") {
  const std::unique_ptr<TestCluster> cluster = Make({.nodes = 2});
  REQUIRE(cluster->CreateTopic({.name = "orders", .replication_factor = 1}).ok());
  REQUIRE(Send(**Producer::Create(cluster->node(1), {}), {.topic = "orders"}).ok());
  for (const int id : {1, 2}) {
    const std::unique_ptr<Consumer> consumer = *Consumer::Create(cluster->node(id), {});
    REQUIRE(consumer->Assign({{"orders", 0}}, ReadFrom::End()).ok());
    CHECK(consumer->Position({"orders", 0}) == Offset(1));
    consumer->Wake();
    CHECK(consumer->Poll(absl::Hours(1))->empty());
    auto polled = std::async(std::launch::async, [&] { return consumer->Poll(absl::Hours(1)); });
    CHECK(polled.wait_for(std::chrono::milliseconds(20)) == std::future_status::timeout);
    consumer->Wake();
    CHECK(polled.get()->empty());
  }
}

TEST_CASE(
    "F-H05: a node is destroyed while threads produce and consume: each callback runs once, and no thread hangs") {
  const std::unique_ptr<TestCluster> cluster = Make();
  REQUIRE(cluster->CreateTopic({.name = "orders"}).ok());
  for (int round = 0; round < 5; ++round) {
    const std::unique_ptr<Producer> producer = *Producer::Create(cluster->node(1), {});
    const std::unique_ptr<Consumer> consumer = *Consumer::Create(cluster->node(1), {});
    REQUIRE(consumer->Assign({{"orders", 0}}, ReadFrom::Beginning()).ok());
    std::atomic<bool> over{false};
    std::atomic<int> asked{0};
    std::atomic<int> answered{0};
    std::vector<std::thread> threads;
    threads.emplace_back([&] {
      while (!over) {
        ++asked;
        producer->Send({.topic = "orders", .value = "x"}, [&](const absl::StatusOr<RecordPosition>&) { ++answered; });
      }
    });
    threads.emplace_back([&] {
      while (!over) {
        ++asked;
        consumer->Read({"orders", 0}, ReadFrom::End(), {}, [&](const absl::StatusOr<FetchedRecords>&) { ++answered; });
        producer->Flush(absl::Milliseconds(1)).IgnoreError();
      }
    });
    threads.emplace_back([&] {
      while (consumer->Poll(absl::Minutes(1)).ok()) {
      }
    });
    while (answered < 1000) std::this_thread::yield();
    cluster->Kill(1);
    over = true;
    for (std::thread& thread : threads) thread.join();
    CHECK(answered == asked);
    REQUIRE(cluster->Start(1).ok());
  }
}

TEST_CASE("Calls that are refused faster than their callbacks run hold up neither other callbacks nor the stop") {
  const std::unique_ptr<TestCluster> cluster = Make();
  REQUIRE(cluster->CreateTopic({.name = "orders"}).ok());
  std::atomic<int> asked{0};
  std::atomic<int> answered{0};
  std::atomic<bool> is_starved{false};
  const std::unique_ptr<Producer> producer = *Producer::Create(cluster->node(1), {});
  std::atomic<bool> over{false};
  std::thread flood([&] {
    const auto end = std::chrono::steady_clock::now() + std::chrono::minutes(1);
    for (; !over && !is_starved; is_starved = std::chrono::steady_clock::now() > end) {
      ++asked;
      producer->Send({.topic = "orders", .partition = -1}, [&](const absl::StatusOr<RecordPosition>&) {
        const auto worked = std::chrono::steady_clock::now() + std::chrono::microseconds(100);
        while (std::chrono::steady_clock::now() < worked) {
        }
        ++answered;
      });
    }
  });
  while (answered < 1000) std::this_thread::yield();
  CHECK(Send(**Producer::Create(cluster->node(1), {}), {.topic = "orders"}).ok());
  cluster->Kill(1);
  over = true;
  flood.join();
  CHECK_FALSE(is_starved);
  CHECK(answered == asked);
}

TEST_CASE("TestCluster rejects invalid fault injections, and a single-node cluster starts empty after WipeDisk") {
  const std::unique_ptr<TestCluster> cluster = Make();
  REQUIRE(cluster->CreateTopic({.name = "orders"}).ok());
  for (const absl::Status& status :
       {cluster->FailRequests({}), cluster->FailRequests({.error = 1, .lose_response = true}),
        cluster->FailRequests({.error = 1, .count = 0}), cluster->FailRequests({.error = 1, .node = 2}),
        cluster->Isolate(0), cluster->Stop(2), cluster->WipeDisk(-1), cluster->MoveLeader({"orders", 0}, 2)}) {
    CHECK(ReasonOf(status) == Reason::kInvalidArgument);
  }
  CHECK(KafkaErrorOf(cluster->MoveLeader({"orders", 1}, 1)) == kafka_errors::kUnknownTopicOrPartition);
  REQUIRE(cluster->WipeDisk(1).ok());
  CHECK(ReasonOf(cluster->DelayResponses(1, absl::Seconds(1))) == Reason::kInvalidArgument);
  const absl::Status started = cluster->Start(1);
  INFO(started);
  REQUIRE(started.ok());
  CHECK(cluster->node(1)->image()->topic_count() == 0);
}

TEST_CASE("A wiped node restores its replicas, even if TestClusterOptions::directory is set") {
  const OwnPlace place;
  const std::unique_ptr<TestCluster> cluster = Make({.nodes = 3, .directory = std::getenv("TMPDIR")});
  REQUIRE(cluster->CreateTopic({.name = "orders"}).ok());
  REQUIRE(Send(**Producer::Create(cluster->node(1), {}), {.topic = "orders", .value = "kept"}).ok());
  for (const absl::Status& status : {cluster->WipeDisk(2), cluster->Start(2), cluster->WaitUntilInSync()}) {
    INFO(status);
    REQUIRE(status.ok());
  }
  CHECK(ReadAll(cluster->node(2), "orders", 1) == std::vector<std::string>{"kept"});
}

bool AcceptsConnections(uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const bool accepts = ::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0;
  ::close(fd);
  return accepts;
}

TEST_CASE("Kill closes a node's ports before it stops anything else") {
  const std::unique_ptr<TestCluster> cluster = Make();
  REQUIRE(cluster->CreateTopic({.name = "orders"}).ok());
  const uint16_t port = cluster->node(1)->bound_endpoints().back().port;
  REQUIRE(AcceptsConnections(port));
  const std::unique_ptr<Consumer> consumer = *Consumer::Create(cluster->node(1), {});
  std::promise<bool> was_open;
  consumer->Read({"orders", 0}, ReadFrom::At(Offset(0)), {.wait_max = absl::Minutes(5)},
                 [&](const absl::StatusOr<FetchedRecords>&) { was_open.set_value(AcceptsConnections(port)); });
  cluster->Kill(1);
  CHECK_FALSE(was_open.get_future().get());
}

TEST_CASE("A record for a new topic can be sent before the producer's node has started") {
  const OwnPlace place;
  const std::unique_ptr<Node> node = *Node::Create(SingleNodeOptions(std::getenv("TMPDIR"), 0), {});
  std::promise<absl::Status> stored;
  const std::unique_ptr<Producer> producer = *Producer::Create(node.get(), {});
  producer->Send({.topic = "orders"},
                 [&](const absl::StatusOr<RecordPosition>& result) { stored.set_value(result.status()); });
  REQUIRE(node->Start().ok());
  CHECK(stored.get_future().get() == absl::OkStatus());
}

TEST_CASE("A cluster accepts an infinite start_timeout, for use under a debugger") {
  CHECK(Make({.start_timeout = absl::InfiniteDuration()})->CreateTopic({.name = "orders"}) == absl::OkStatus());
}

TEST_CASE("A three-node cluster keeps working while one node is killed and restarted") {
  const std::unique_ptr<TestCluster> cluster = Make({.nodes = 3});
  REQUIRE(cluster->CreateTopic({.name = "orders", .partitions = 3}).ok());
  const auto leaders = [&](Node* node) {
    std::set<NodeId> found;
    const MetadataImagePtr image = node->image();
    image->ForEachPartition(image->FindTopic("orders")->id, [&](const PartitionId&, const PartitionInfo& partition) {
      found.insert(partition.leader);
      return true;
    });
    return found;
  };
  CHECK(leaders(cluster->node(1)).size() == 3);
  cluster->Kill(1);
  CHECK(cluster->CreateTopic({.name = "payments", .replication_factor = 2}).ok());
  CHECK(cluster->Start(1).ok());
  CHECK(cluster->node(1)->image()->FindTopic("payments").has_value());
}

}  // namespace
}  // namespace quorate
