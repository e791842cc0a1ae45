// In-process producers and consumers run while a partition's leader dies. Each acknowledged record must be read once,
// and in order.
#include "cluster/server/rpc_replica_channel.h"
#include "node/records_fixture.h"
#include "quorate/status.h"

namespace quorate::node {
namespace {

// Sends numbered records to one partition through its own producer, and keeps track of their results.
class Sender {
 public:
  Sender(RecordsCluster& cluster, int at, std::string name, int32_t partition)
      : producer_(cluster.MakeProducer(at)), name_(std::move(name)), partition_(partition) {}

  void Send(int count) {
    for (int i = 0; i < count; ++i) {
      const int number = sent_++;
      producer_->Send({.topic = "orders", .partition = partition_, .value = absl::StrCat(name_, ":", number)},
                      [this, number](const absl::StatusOr<RecordPosition>& stored) {
                        ++answered_;
                        if (!stored.ok()) {
                          failures_.push_back(stored.status());
                          return;
                        }
                        CHECK(stored->offset > last_);
                        last_ = stored->offset;
                        acknowledged_.push_back(number);
                      });
    }
  }

  [[nodiscard]] bool is_done() const { return answered_ == sent_; }
  [[nodiscard]] const std::vector<int>& acknowledged() const { return acknowledged_; }
  [[nodiscard]] const std::vector<absl::Status>& failures() const { return failures_; }
  // Returns the numbers of this sender's records among `values`, in order.
  [[nodiscard]] std::vector<int> Mine(const std::vector<std::string>& values) const {
    std::vector<int> numbers;
    for (const std::string& value : values) {
      if (value.rfind(name_ + ":", 0) == 0) numbers.push_back(std::stoi(value.substr(name_.size() + 1)));
    }
    return numbers;
  }

 private:
  const std::unique_ptr<Producer> producer_;
  const std::string name_;
  const int32_t partition_;
  int sent_ = 0;
  int answered_ = 0;
  Offset last_ = kNoOffset;
  std::vector<int> acknowledged_;
  std::vector<absl::Status> failures_;
};

TEST_CASE("A producer sends each record to its partition's leader, even on another node") {
  RecordsCluster cluster(3);
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 3, 1).ok());
  const auto acks = GENERATE(Acks::kNone, Acks::kLeader, Acks::kAll);
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1, {.acks = acks});
  for (int32_t partition = 0; partition < 3; ++partition) {
    for (int i = 0; i < 10; ++i) {
      const absl::StatusOr<RecordPosition> stored =
          cluster.Send(*producer, {.topic = "orders", .partition = partition, .value = "x"});
      INFO(stored.status());
      REQUIRE(stored.ok());
      CHECK(*stored == RecordPosition{partition, Offset(i)});
    }
  }
}

TEST_CASE("F-B02: a leader dies or is cut off, and no acknowledged record is lost, duplicated or reordered") {
  const auto seed = GENERATE(range(1, 6));
  const bool dies = GENERATE(true, false);
  INFO("seed " << seed << (dies ? ", dies" : ", cut off"));
  RecordsCluster cluster(3, static_cast<uint64_t>(seed));
  cluster.StartAll();
  REQUIRE(cluster.Create(cluster.AwaitController(), "orders", 1, 3).ok());
  REQUIRE(cluster.Await([&] {
    for (const int id : {1, 2, 3}) {
      if (!cluster.Partition(id, "orders", 0).has_value()) return false;
    }
    return cluster.Partition(1, "orders", 0)->isr.size() == 3;
  }));
  const int leader = cluster.Partition(1, "orders", 0)->leader.value();
  const int second = leader % 3 + 1;
  const int third = second % 3 + 1;
  // Producers `one` and `two` and the consumer run on the followers, and keep working during the failover.
  // In the "cut off" case, producer `zero` runs on the leader. Records that the leader appends while it is cut off are
  // truncated later, so `zero` must resend them.
  Sender one(cluster, second, "one", 0);
  Sender two(cluster, third, "two", 0);
  std::optional<Sender> zero;
  if (!dies) zero.emplace(cluster, leader, "zero", 0);
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(third);
  REQUIRE(consumer->Assign({{"orders", 0}}, ReadFrom::Beginning()).ok());
  std::vector<std::string> seen;
  const auto poll = [&] {
    const absl::StatusOr<Consumer::Polled> polled = consumer->Poll(absl::ZeroDuration());
    INFO(polled.status());
    REQUIRE(polled.ok());
    for (const auto& [partition, fetched] : *polled) {
      for (const ConsumerRecord& record : fetched.records) seen.emplace_back(*record.value);
    }
  };
  for (int round = 0; round < 60; ++round) {
    one.Send(7);
    two.Send(3);
    if (zero.has_value()) zero->Send(5);
    cluster.executor().RunFor(absl::Microseconds(300 * (seed + 1)));
    poll();
    if (round == 20) dies ? cluster.Crash(leader) : cluster.Isolate(leader, true);
    if (round != 40) continue;
    cluster.executor().RunFor(absl::Seconds(seed * 4));
    if (dies) {
      REQUIRE(cluster.Start(leader).ok());
    } else {
      cluster.Isolate(leader, false);
    }
  }
  std::vector<const Sender*> senders = {&one, &two};
  if (zero.has_value()) senders.push_back(&*zero);
  size_t sent = 0;
  for (const Sender* sender : senders) {
    REQUIRE(cluster.Await([&] { return sender->is_done(); }, absl::Minutes(3)));
    for (const absl::Status& failure : sender->failures()) FAIL_CHECK(failure);
    sent += sender->acknowledged().size();
  }
  CHECK(sent == (dies ? 600 : 900));
  REQUIRE(cluster.Await(
      [&] {
        poll();
        return seen.size() >= sent;
      },
      absl::Minutes(1)));
  CHECK(seen.size() == sent);
  for (const Sender* sender : senders) CHECK(sender->Mine(seen) == sender->acknowledged());
}

TEST_CASE("A producer ignores a result that arrives after the batch has timed out") {
  RecordsCluster cluster(3);
  cluster.StartAll();
  REQUIRE(cluster.Create(cluster.AwaitController(), "orders", 3, 1).ok());
  REQUIRE(cluster.Await([&] { return cluster.Partition(1, "orders", 2).has_value(); }));
  int far = 0;
  while (cluster.Partition(1, "orders", far)->leader == NodeId(1)) ++far;
  const int leader = cluster.Partition(1, "orders", far)->leader.value();
  // The leader accepts the call and never responds, like a stopped process.
  std::vector<RpcReply> unanswered;
  const std::unique_ptr<RpcServer> silent = cluster.network().MakeRpcServer(cluster.Clients(leader));
  silent->Handle(kafka::kKafkaCall, [&](const RpcRequest& request, RpcReply reply) {
    const bool is_produce = request.payload.starts_with(std::string(2, '\0'));  // Produce has API key 0
    if (!is_produce) return std::move(reply)(absl::UnavailableError("stopped"));
    unanswered.push_back(std::move(reply));
  });
  ProducerOptions options;
  options.idempotence = false;
  options.delivery_timeout = absl::Seconds(1);
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1, options);
  std::vector<absl::Status> ends;
  producer->Send({.topic = "orders", .partition = far},
                 [&](const absl::StatusOr<RecordPosition>& result) { ends.push_back(result.status()); });
  cluster.executor().RunFor(absl::Seconds(10));
  CHECK(unanswered.size() == 1);
  REQUIRE(ends.size() == 1);
  CHECK(ReasonOf(ends.front()) == Reason::kDeadlineExceeded);
  CHECK(OutcomeOf(ends.front()) == Outcome::kUnknown);
}

TEST_CASE("Without a leader, records fail at their deadline with the last known error") {
  RecordsCluster cluster(3);
  cluster.StartAll();
  REQUIRE(cluster.Create(cluster.AwaitController(), "orders", 3, 1).ok());
  REQUIRE(cluster.Await([&] { return cluster.Partition(1, "orders", 2).has_value(); }));
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1, {.delivery_timeout = absl::Seconds(20)});
  for (int32_t partition = 0; partition < 3; ++partition) {
    REQUIRE(cluster.Send(*producer, {.topic = "orders", .partition = partition}).ok());
  }
  int lost = 0;
  while (cluster.Partition(1, "orders", lost)->leader == NodeId(1)) ++lost;
  cluster.Crash(cluster.Partition(1, "orders", lost)->leader.value());
  const Instant before = cluster.clock().Now();
  const absl::Status ended = cluster.Send(*producer, {.topic = "orders", .partition = lost}).status();
  INFO(ended);
  CHECK(ReasonOf(ended) == Reason::kDeadlineExceeded);
  CHECK_THAT(std::string(ended.message()), matchers::Contains("the last cause: the partition has no leader"));
  const absl::Duration took = cluster.clock().Now() - before;
  CHECK(took >= absl::Seconds(20));
  CHECK(took < absl::Seconds(21));
}

TEST_CASE("Records whose time has passed name the last cause, also if they were never sent", "[cause]") {
  RecordsCluster cluster(3);
  cluster.Configure([](NodeOptions& options) { options.properties["min.insync.replicas"] = "3"; });
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 1, 3).ok());
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1, {.delivery_timeout = absl::Seconds(20)});
  REQUIRE(cluster.Send(*producer, {.topic = "orders"}).ok());
  cluster.Crash(3);
  REQUIRE(cluster.Await([&] { return cluster.Partition(1, "orders", 0)->isr.size() == 2; }));
  cluster.executor().RunFor(absl::Seconds(1));  // the leader may be another node, and learn of it later
  Stored first;
  producer->Send({.topic = "orders"}, [&](absl::StatusOr<RecordPosition> result) { first = std::move(result); });
  const absl::Status second = cluster.Send(*producer, {.topic = "orders"}).status();
  for (const absl::Status& ended : {first.value().status(), second}) {
    CHECK(ReasonOf(ended) == Reason::kDeadlineExceeded);
    CHECK_THAT(std::string(ended.message()), matchers::Contains("NOT_ENOUGH_REPLICAS"));
  }
}

TEST_CASE("A record that a full disk refuses says so", "[cause]") {
  RecordsCluster cluster;
  cluster.At(1).options.broker.reserve_bytes = 32u << 20;
  cluster.StartAll();
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1, {.delivery_timeout = absl::Seconds(5)});
  REQUIRE(cluster.Send(*producer, {.topic = "orders"}).ok());
  cluster.At(1).files.SetQuotaBytes(30u << 20);
  absl::Status ended;
  for (int i = 0; i < 100 && ended.ok(); ++i) {
    cluster.executor().RunFor(absl::Seconds(1));
    ended = cluster.Send(*producer, {.topic = "orders", .value = std::string(500'000, 'x')}).status();
  }
  CHECK_THAT(std::string(ended.message()), matchers::Contains("full"));
}

}  // namespace
}  // namespace quorate::node
