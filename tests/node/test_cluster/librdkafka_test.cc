// Runs librdkafka against a TestCluster. The tests cover injected faults, and consumer groups that mix librdkafka with
// quorate's in-process Consumer.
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
#include "support/wait.h"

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

// Repeats `step` for up to a minute, until it returns true. The loop needs no sleep, because `step` blocks briefly.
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
  rd_kafka_t* handle() { return handle_.get(); }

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

  // Polls once, and returns the assigned partitions.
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
  // If `leads` is true, the in-process consumer joins first and becomes the group's leader. The test runs that consumer
  // on both nodes in turn, to cover a local and a remote coordinator.
  const bool leads = GENERATE(true, false);
  const std::unique_ptr<TestCluster> cluster = ClusterWithOrders(2, 4);
  OrderWriter writer(*cluster);
  const auto write_to_all = [&](const std::string& value) {
    for (int32_t i = 0; i < 4; ++i) REQUIRE(writer.Write(value, i) == 0);
  };
  for (const int id : {1, 2}) {
    const std::string round = std::to_string(id);
    std::unique_ptr<Consumer> ours =
        *Consumer::Create(cluster->node(id), {.group_id = "billing", .heartbeat_interval = absl::Milliseconds(50)});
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
    OrderReader theirs(*cluster, {{"partition.assignment.strategy", id == 1 ? "range" : "roundrobin"}});
    if (!leads) {
      REQUIRE(RepeatUntil([&] { return theirs.Poll().size() == 4; }));
      REQUIRE(ours->Subscribe({"orders"}, {}).ok());
    }
    REQUIRE(RepeatUntil([&] { return poll() * theirs.Poll().size() == 4; }));
    for (const TopicPartition& partition : ours->Assignment()) CHECK_FALSE(theirs.Poll().contains(partition.partition));
    write_to_all("shared" + round);
    REQUIRE(RepeatUntil([&] { return poll() == 2 && values.count("shared" + round) == 2; }));
    // librdkafka takes over at the offsets that the in-process consumer committed when it left. Those cover only what
    // it got before its last Poll.
    poll();
    ours.reset();
    write_to_all("alone" + round);
    REQUIRE(theirs.Receives("alone" + round, 4));
    CHECK(theirs.values.count("shared" + round) == 2);
  }
}

// ---- Injected faults ----

#define REQUIRE_DONE(call)               \
  do {                                   \
    const absl::Status outcome = (call); \
    INFO(outcome);                       \
    REQUIRE(outcome.ok());               \
  } while (false)

PartitionInfo FirstPartition(TestCluster& cluster, int at, const std::string& topic = "orders") {
  const MetadataImagePtr image = cluster.node(at)->image();
  return *image->FindPartition(image->FindTopic(topic)->id, 0);
}

TEST_CASE("librdkafka retries injected errors, and reports those that aren't retriable") {
  const std::unique_ptr<TestCluster> cluster = ClusterWithOrders(1, 1);
  const auto fail = [&](KafkaApi api, int16_t error, int count = 1) {
    REQUIRE_DONE(cluster->FailRequests({.api = api, .error = error, .count = count}));
  };
  fail(KafkaApi::kProduce, kafka_errors::kNotEnoughReplicas, 3);
  fail(KafkaApi::kInitProducerId, kafka_errors::kCoordinatorLoadInProgress);
  CHECK(cluster->PendingFailures() == 4);
  OrderWriter writer(*cluster);
  CHECK(writer.Write("retried") == 0);
  CHECK(cluster->PendingFailures() == 0);
  REQUIRE_DONE(cluster->FailRequests({.api = KafkaApi::kProduce, .lose_response = true}));
  CHECK(writer.Write("stored once") == 0);
  fail(KafkaApi::kProduce, kafka_errors::kMessageTooLarge);
  CHECK(writer.Write("refused") == kafka_errors::kMessageTooLarge);
  // Without idempotence, the retry after a lost response stores the record a second time.
  REQUIRE_DONE(cluster->FailRequests({.api = KafkaApi::kProduce, .lose_response = true}));
  CHECK(OrderWriter(*cluster, {}).Write("stored twice") == 0);

  fail(KafkaApi::kFindCoordinator, kafka_errors::kCoordinatorNotAvailable);
  fail(KafkaApi::kJoinGroup, kafka_errors::kUnknownMemberId);
  fail(KafkaApi::kSyncGroup, kafka_errors::kRebalanceInProgress);
  fail(KafkaApi::kOffsetFetch, kafka_errors::kCoordinatorLoadInProgress);
  fail(KafkaApi::kListOffsets, kafka_errors::kNotLeaderOrFollower);
  fail(KafkaApi::kFetch, kafka_errors::kNotLeaderOrFollower, 2);
  OrderReader reader(*cluster, {{"enable.auto.commit", "false"}});
  REQUIRE(reader.Receives("stored twice", 2));
  CHECK(reader.values == std::multiset<std::string>{"retried", "stored once", "stored twice", "stored twice"});
  CHECK(cluster->PendingFailures() == 0);
  fail(KafkaApi::kOffsetCommit, kafka_errors::kOffsetMetadataTooLarge);
  CHECK(reader.Commit() == kafka_errors::kOffsetMetadataTooLarge);
  fail(KafkaApi::kMetadata, kafka_errors::kTopicAuthorizationFailed, 1000);
  CHECK(OrderWriter(*cluster, {}).Write("unauthorized") == kafka_errors::kTopicAuthorizationFailed);
  cluster->ClearFailures();
  CHECK(OrderWriter(*cluster, {}).Write("authorized") == 0);
}

TEST_CASE("A delayed response makes librdkafka time out on a record that was stored") {
  const std::unique_ptr<TestCluster> cluster = ClusterWithOrders(1, 1);
  OrderWriter writer(*cluster,
                     {{"retries", "0"}, {"socket.timeout.ms", std::to_string(2000 * quorate::testing::kSlowdown)}});
  REQUIRE(RepeatUntil([&] { return writer.Write("prompt") == 0; }));
  REQUIRE_DONE(cluster->DelayResponses(1, absl::Milliseconds(100)));
  const auto before = std::chrono::steady_clock::now();
  CHECK(writer.Write("slow") == 0);
  CHECK(std::chrono::steady_clock::now() - before >= std::chrono::milliseconds(100));
  REQUIRE_DONE(cluster->DelayResponses(1, absl::InfiniteDuration()));
  CHECK(writer.Write("late") != 0);
  REQUIRE_DONE(cluster->DelayResponses(1, absl::ZeroDuration()));
  CHECK(OrderReader(*cluster).Receives("late"));
}

TEST_CASE("librdkafka follows leaders and coordinators that are moved") {
  const std::unique_ptr<TestCluster> cluster = ClusterWithOrders(3, 1);
  REQUIRE_DONE(cluster->CreateTopic({.name = "single", .assignments = {{NodeId(1)}}}));
  REQUIRE_DONE(cluster->MoveLeader({"single", 0}, 2));
  CHECK(FirstPartition(*cluster, 3, "single").replicas == ReplicaList{NodeId(2)});
  REQUIRE_DONE(cluster->MoveGroupCoordinator("billing", 3));
  OrderWriter writer(*cluster);
  OrderReader reader(*cluster, {{"enable.auto.commit", "false"}});
  // librdkafka never repeats an OffsetFetch that gets NOT_COORDINATOR. So the reader learns its offset before a move.
  REQUIRE(writer.Write("0") == 0);
  REQUIRE(reader.Receives("0"));
  for (const int id : {1, 2}) {
    INFO(id);
    REQUIRE_DONE(cluster->MoveLeader({"orders", 0}, id));
    CHECK(FirstPartition(*cluster, 3).leader == NodeId(id));
    REQUIRE_DONE(cluster->MoveGroupCoordinator("billing", id));
    REQUIRE(writer.Write(std::to_string(id)) == 0);
    REQUIRE(reader.Receives(std::to_string(id)));
    // Only node `id` returns this error. Receiving it proves that the client has found the new coordinator.
    REQUIRE_DONE(cluster->FailRequests(
        {.api = KafkaApi::kOffsetCommit, .error = kafka_errors::kOffsetMetadataTooLarge, .node = id}));
    CHECK(RepeatUntil([&] {
      reader.Poll();
      return reader.Commit() == kafka_errors::kOffsetMetadataTooLarge;
    }));
  }
  CHECK(reader.values.size() == 3);
}

TEST_CASE("A librdkafka transaction survives injected errors and a coordinator move") {
  const std::unique_ptr<TestCluster> cluster = ClusterWithOrders(3, 1);
  REQUIRE_DONE(cluster->MoveTransactionCoordinator("shop", 1));
  for (const KafkaApi api : {KafkaApi::kInitProducerId, KafkaApi::kAddPartitionsToTxn}) {
    REQUIRE_DONE(cluster->FailRequests({.api = api, .error = kafka_errors::kConcurrentTransactions, .node = 1}));
  }
  OrderWriter writer(*cluster, {{"transactional.id", "shop"}});
  REQUIRE(rd_kafka_init_transactions(writer.handle(), 60'000) == nullptr);
  REQUIRE(rd_kafka_begin_transaction(writer.handle()) == nullptr);
  REQUIRE(writer.Write("committed") == 0);
  REQUIRE_DONE(cluster->MoveTransactionCoordinator("shop", 2));
  REQUIRE_DONE(
      cluster->FailRequests({.api = KafkaApi::kEndTxn, .error = kafka_errors::kConcurrentTransactions, .node = 2}));
  REQUIRE(rd_kafka_commit_transaction(writer.handle(), 60'000) == nullptr);
  CHECK(cluster->PendingFailures() == 0);
  CHECK(OrderReader(*cluster).Receives("committed"));
}

TEST_CASE("librdkafka loses no record when the leader is isolated, stopped, killed or wiped") {
  const std::unique_ptr<TestCluster> cluster = ClusterWithOrders(3, 1);
  OrderWriter writer(*cluster);
  std::multiset<std::string> written = {"first"};
  REQUIRE(writer.Write("first") == 0);
  for (const std::string fault : {"isolate", "stop", "kill", "wipe"}) {
    INFO(fault);
    const int leader = FirstPartition(*cluster, 1).leader.value();
    if (fault == "isolate") REQUIRE_DONE(cluster->Isolate(leader));
    if (fault == "stop") REQUIRE_DONE(cluster->Stop(leader));
    if (fault == "kill") cluster->Kill(leader);
    if (fault == "wipe") REQUIRE_DONE(cluster->WipeDisk(leader));
    REQUIRE_DONE(cluster->WaitUntilInSync());
    CHECK_FALSE(FirstPartition(*cluster, leader % 3 + 1).InIsr(NodeId(leader)));
    REQUIRE(writer.Write(*written.insert(fault)) == 0);
    if (fault == "wipe") CHECK(ReasonOf(cluster->WipeDisk(leader % 3 + 1)) == Reason::kRefused);
    REQUIRE_DONE(fault == "isolate" ? cluster->Reconnect(leader) : cluster->Start(leader));
    REQUIRE_DONE(cluster->WaitUntilInSync());
    CHECK(FirstPartition(*cluster, leader).isr.size() == 3);
    // Make the wiped node the leader, so that the records are read from the copy on its new disk.
    if (fault == "wipe") REQUIRE_DONE(cluster->MoveLeader({"orders", 0}, leader));
  }
  OrderReader reader(*cluster);
  REQUIRE(reader.Receives("wipe"));
  CHECK(reader.values == written);
}

TEST_CASE("librdkafka keeps working after all nodes are killed and restarted") {
  const std::unique_ptr<TestCluster> cluster = ClusterWithOrders(3, 1);
  OrderWriter writer(*cluster);
  REQUIRE(writer.Write("before") == 0);
  for (const int id : {1, 2, 3}) cluster->Kill(id);
  for (const int id : {1, 2, 3}) REQUIRE_DONE(cluster->Start(id));
  REQUIRE_DONE(cluster->WaitUntilInSync());
  REQUIRE(writer.Write("after") == 0);
  OrderReader reader(*cluster);
  REQUIRE(reader.Receives("after"));
  CHECK(reader.values == std::multiset<std::string>{"before", "after"});
}

#undef REQUIRE_DONE

}  // namespace
}  // namespace quorate::with_librdkafka
