// librdkafka against a TestCluster: in one group with in-process consumers, and under each injected fault.
#include <librdkafka/rdkafka.h>

#include <chrono>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "quorate/consumer.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "quorate/test_cluster.h"
#include "support/catch.h"

namespace quorate::with_librdkafka {
namespace {

using Settings = std::map<std::string, std::string>;
using Handle = std::unique_ptr<rd_kafka_t, void (*)(rd_kafka_t*)>;

std::unique_ptr<TestCluster> ClusterWithOrders(int nodes, int32_t partitions) {
  absl::StatusOr<std::unique_ptr<TestCluster>> cluster = TestCluster::Create({.nodes = nodes});
  INFO(cluster.status());
  REQUIRE(cluster.ok());
  REQUIRE((*cluster)->CreateTopic({.name = "orders", .partitions = partitions}).ok());
  return *std::move(cluster);
}

// `step` blocks briefly by itself.
bool RepeatUntil(absl::FunctionRef<bool()> step) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (std::chrono::steady_clock::now() < deadline) {
    if (step()) return true;
  }
  return false;
}

Handle OpenClient(rd_kafka_type_t type, const TestCluster& cluster, Settings settings) {
  settings.insert({{"bootstrap.servers", cluster.bootstrap_servers()},
                   {"log_level", "0"},
                   {"reconnect.backoff.ms", "10"},
                   {"reconnect.backoff.max.ms", "100"}});
  char error[512] = {};
  rd_kafka_conf_t* const conf = rd_kafka_conf_new();
  for (const auto& [key, value] : settings) {
    REQUIRE(rd_kafka_conf_set(conf, key.c_str(), value.c_str(), error, sizeof(error)) == RD_KAFKA_CONF_OK);
  }
  rd_kafka_conf_set_error_cb(conf, [](rd_kafka_t*, int, const char*, void*) {});
  rd_kafka_conf_set_dr_msg_cb(conf, [](rd_kafka_t*, const rd_kafka_message_t* message, void*) {
    *static_cast<int*>(message->_private) = message->err;
  });
  Handle handle(rd_kafka_new(type, conf, error, sizeof(error)), rd_kafka_destroy);
  REQUIRE(handle != nullptr);
  return handle;
}

class OrderWriter {
 public:
  explicit OrderWriter(const TestCluster& cluster, Settings settings = {{"enable.idempotence", "true"}}) {
    settings.insert({{"linger.ms", "0"}, {"retry.backoff.ms", "10"}, {"message.timeout.ms", "60000"}});
    handle_ = OpenClient(RD_KAFKA_PRODUCER, cluster, std::move(settings));
  }

  // Returns the error code of the delivery report.
  int Write(const std::string& value, int32_t partition = 0) {
    int error = RD_KAFKA_RESP_ERR_UNKNOWN;
    rd_kafka_topic_t* const topic = rd_kafka_topic_new(handle_.get(), "orders", nullptr);
    rd_kafka_produce(topic, partition, RD_KAFKA_MSG_F_COPY, const_cast<char*>(value.data()), value.size(), nullptr, 0,
                     &error);
    rd_kafka_flush(handle_.get(), -1);
    rd_kafka_topic_destroy(topic);
    return error;
  }

 private:
  Handle handle_{nullptr, rd_kafka_destroy};
};

class OrderReader {
 public:
  explicit OrderReader(const TestCluster& cluster, Settings settings = {}) {
    settings.insert({{"group.id", "billing"},
                     {"auto.offset.reset", "earliest"},
                     {"heartbeat.interval.ms", "50"},
                     {"fetch.wait.max.ms", "20"},
                     {"fetch.error.backoff.ms", "20"}});
    handle_ = OpenClient(RD_KAFKA_CONSUMER, cluster, std::move(settings));
    rd_kafka_poll_set_consumer(handle_.get());
    rd_kafka_topic_partition_list_t* const topics = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(topics, "orders", RD_KAFKA_PARTITION_UA);
    rd_kafka_subscribe(handle_.get(), topics);
    rd_kafka_topic_partition_list_destroy(topics);
  }

  // Returns its partitions.
  std::set<int32_t> Poll() {
    if (rd_kafka_message_t* const message = rd_kafka_consumer_poll(handle_.get(), 10)) {
      if (message->err == RD_KAFKA_RESP_ERR_NO_ERROR)
        values.emplace(static_cast<char*>(message->payload), message->len);
      rd_kafka_message_destroy(message);
    }
    std::set<int32_t> partitions;
    rd_kafka_topic_partition_list_t* assigned = nullptr;
    if (rd_kafka_assignment(handle_.get(), &assigned) != RD_KAFKA_RESP_ERR_NO_ERROR) return partitions;
    for (int i = 0; i < assigned->cnt; ++i) partitions.insert(assigned->elems[i].partition);
    rd_kafka_topic_partition_list_destroy(assigned);
    return partitions;
  }
  bool Receives(const std::string& value, size_t times = 1) {
    return RepeatUntil([&] {
      Poll();
      return values.count(value) >= times;
    });
  }
  int Commit() { return rd_kafka_commit(handle_.get(), nullptr, 0); }

  std::multiset<std::string> values;

 private:
  Handle handle_{nullptr, rd_kafka_destroy};
};

TEST_CASE("An in-process consumer shares a group with librdkafka, whichever of them leads it") {
  // The first member leads. The coordinator is local in one run and remote in the other.
  const bool leads = GENERATE(true, false);
  const std::unique_ptr<TestCluster> cluster = ClusterWithOrders(2, 4);
  OrderWriter writer(*cluster);
  const auto write_to_all = [&](const std::string& value) {
    for (int32_t i = 0; i < 4; ++i) REQUIRE(writer.Write(value, i) == 0);
  };
  for (const int id : {1, 2}) {
    const std::string group = "group-" + std::to_string(leads ? 1 : 2);
    const std::string round = std::to_string(id);
    std::unique_ptr<Consumer> ours =
        *Consumer::Create(cluster->node(id), {.group_id = group, .heartbeat_interval = absl::Milliseconds(50)});
    std::multiset<std::string> values;
    const auto poll = [&] {
      const absl::StatusOr<Consumer::Polled> polled = ours->Poll(absl::Milliseconds(10));
      INFO(polled.status());
      REQUIRE(polled.ok());
      for (const auto& [partition, fetched] : *polled) {
        for (const ConsumerRecord& record : fetched.records) values.emplace(*record.value);
      }
      return ours->Assignment().size();
    };
    if (leads) {
      REQUIRE(ours->Subscribe({"orders"}, {}).ok());
      REQUIRE(RepeatUntil([&] { return poll() == 4; }));
    }
    OrderReader theirs(*cluster,
                       {{"group.id", group}, {"partition.assignment.strategy", id == 1 ? "range" : "roundrobin"}});
    if (!leads) {
      REQUIRE(RepeatUntil([&] { return theirs.Poll().size() == 4; }));
      REQUIRE(ours->Subscribe({"orders"}, {}).ok());
    }
    REQUIRE(RepeatUntil([&] { return poll() * theirs.Poll().size() == 4; }));
    for (const TopicPartition& partition : ours->Assignment()) CHECK_FALSE(theirs.Poll().contains(partition.partition));
    write_to_all("shared" + round);
    REQUIRE(RepeatUntil([&] { return poll() == 2 && values.count("shared" + round) == 2; }));
    // librdkafka takes over at the offsets that were committed on leaving.
    ours.reset();
    write_to_all("alone" + round);
    REQUIRE(theirs.Receives("alone" + round, 4));
    CHECK(theirs.values.count("shared" + round) == 2);
  }
}

}  // namespace
}  // namespace quorate::with_librdkafka
