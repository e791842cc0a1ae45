// Tests a Kafka client program. Each test starts a real cluster in this process. A test can therefore kill a broker
// halfway through, which a mock wouldn't allow. The tests need no Kafka installation, and leave no files behind.
//
// Each test prints how long it took to read its first record, including the cluster's start.
#include <chrono>
#include <cstdio>
#include <future>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "invoicing.h"
#include "quorate/consumer.h"
#include "quorate/producer.h"
#include "quorate/test_cluster.h"
#include "support/catch.h"

namespace {

using SteadyClock = std::chrono::steady_clock;

struct Kafka {
  explicit Kafka(int nodes) {
    auto made = quorate::TestCluster::Create({.nodes = nodes});
    INFO(made.status());
    REQUIRE(made.ok());
    cluster = *std::move(made);
    for (const char* topic : {"orders", "invoices", "rejected"}) {
      REQUIRE(cluster->CreateTopic({.name = topic, .partitions = 3}).ok());
    }
  }

  // Waits for `count` records of the topic, and returns how often each value occurs. The consumer runs on node `at`.
  // Any node will do, because each has a replica of every partition.
  std::map<std::string, int> Read(int at, const std::string& topic, size_t count) {
    auto consumer = *quorate::Consumer::Create(cluster->node(at), {});
    REQUIRE(consumer->Assign({{topic, 0}, {topic, 1}, {topic, 2}}, quorate::ReadFrom::Beginning()).ok());
    std::map<std::string, int> values;
    const auto deadline = SteadyClock::now() + std::chrono::seconds(60);
    for (size_t found = 0; found < count && SteadyClock::now() < deadline;) {
      auto polled = consumer->Poll(absl::Seconds(1));
      INFO(polled.status());
      REQUIRE(polled.ok());
      for (const auto& [partition, fetched] : *polled) {
        found += fetched.records.size();
        for (const quorate::ConsumerRecord& record : fetched.records) ++values[std::string(*record.value)];
      }
      if (found > 0 && !std::exchange(has_read, true)) {
        const auto took = std::chrono::duration_cast<std::chrono::milliseconds>(SteadyClock::now() - begun);
        std::printf("first record after %lld ms\n", static_cast<long long>(took.count()));
      }
    }
    return values;
  }

  const SteadyClock::time_point begun = SteadyClock::now();
  bool has_read = false;
  std::unique_ptr<quorate::TestCluster> cluster;
};

void Order(quorate::Producer& producer, const std::string& order) {
  std::promise<absl::Status> stored;
  producer.Send({.topic = "orders", .value = order},
                [&](const absl::StatusOr<quorate::RecordPosition>& at) { stored.set_value(at.status()); });
  const absl::Status status = stored.get_future().get();
  INFO(status);
  REQUIRE(status.ok());
}

TEST_CASE("Each order gets one invoice, and an invalid order is rejected") {
  Kafka kafka(1);
  const Invoicing invoicing(kafka.cluster->bootstrap_servers());
  const auto producer = *quorate::Producer::Create(kafka.cluster->node(1), {});
  for (const char* order : {"alice 5", "nonsense", "bob 7"}) Order(*producer, order);
  CHECK(kafka.Read(1, "invoices", 2) == std::map<std::string, int>{{"alice owes 5", 1}, {"bob owes 7", 1}});
  CHECK(kafka.Read(1, "rejected", 1) == std::map<std::string, int>{{"nonsense", 1}});
}

TEST_CASE("A broker dies in the middle: no invoice is missing, and none is written twice") {
  Kafka kafka(3);
  const Invoicing invoicing(kafka.cluster->bootstrap_servers());
  const auto producer = *quorate::Producer::Create(kafka.cluster->node(1), {});
  constexpr int kOrders = 300;
  for (int i = 0; i < kOrders; ++i) {
    Order(*producer, "customer-" + std::to_string(i) + " 1");
    if (i != kOrders / 2) continue;
    CHECK_FALSE(kafka.Read(3, "invoices", 1).empty());  // the program has begun to write invoices
    kafka.cluster->Kill(2);
  }
  const std::map<std::string, int> invoices = kafka.Read(3, "invoices", kOrders);
  CHECK(invoices.size() == kOrders);
  for (const auto& [invoice, times] : invoices) {
    INFO(invoice);
    CHECK(times == 1);
  }
}

TEST_CASE("The only broker crashes and comes back: the program resumes where it left off") {
  Kafka kafka(1);
  const Invoicing invoicing(kafka.cluster->bootstrap_servers());
  auto producer = *quorate::Producer::Create(kafka.cluster->node(1), {});
  Order(*producer, "alice 5");
  CHECK(kafka.Read(1, "invoices", 1).size() == 1);
  kafka.cluster->Kill(1);
  REQUIRE(kafka.cluster->Start(1).ok());
  producer = *quorate::Producer::Create(kafka.cluster->node(1), {});
  Order(*producer, "bob 7");
  CHECK(kafka.Read(1, "invoices", 2) == std::map<std::string, int>{{"alice owes 5", 1}, {"bob owes 7", 1}});
}

}  // namespace
