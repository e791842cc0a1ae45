// Tests the Producer's calls that block: Send at a full buffer, and Flush. They need real threads.
#include <future>
#include <memory>
#include <string>
#include <utility>

#include "broker/client/unreported_failure.h"
#include "quorate/blocking.h"
#include "quorate/producer.h"
#include "quorate/status.h"
#include "quorate/test_cluster.h"
#include "support/catch.h"

namespace quorate {
namespace {

constexpr absl::Duration kFlushWait = absl::Minutes(2);

// One node with the topic `orders`, and a producer.
struct OneProducer {
  explicit OneProducer(const ProducerOptions& options) : cluster(TestCluster::Create({}).value()) {
    REQUIRE(cluster->CreateTopic({.name = "orders", .partitions = 1}).ok());
    producer = Producer::Create(cluster->node(1), options).value();
  }
  absl::StatusOr<RecordPosition> SendAndWait(const ProducerRecord& record) const {
    return Await<absl::StatusOr<RecordPosition>>([&](auto done) { producer->Send(record, std::move(done)); });
  }
  void SendRefusedByTopic() const { producer->Send({.topic = "orders", .timestamp = absl::InfiniteFuture()}, nullptr); }

  std::unique_ptr<TestCluster> cluster;
  std::unique_ptr<Producer> producer;
};

TEST_CASE("Send waits for room in the buffer, so a loop loses no record", "[waiting]") {
  const OneProducer one({.buffer_bytes = 20'000});
  const std::string value(1000, 'x');
  for (int i = 0; i < 1000; ++i) one.producer->Send({.topic = "orders", .value = value}, nullptr);
  CHECK(one.producer->Flush(kFlushWait) == absl::OkStatus());
  CHECK(one.SendAndWait({.topic = "orders"}).value().offset == Offset(1000));
}

TEST_CASE("Send gives up at the delivery timeout, and TrySend and a callback's Send at once", "[waiting]") {
  const bool times_out = GENERATE(false, true);
  const OneProducer one(
      {.delivery_timeout = times_out ? absl::Milliseconds(50) : absl::Hours(24), .buffer_bytes = 1500});
  const std::string value(1000, 'x');
  const ProducerRecord record{.topic = "orders", .value = value};
  const auto ignore = [](const absl::StatusOr<RecordPosition>&) {};
  std::promise<void> is_full;
  std::promise<void> go_on;
  // No other callback can begin while this one runs, so the buffer stays full.
  one.producer->Send(record, [&](const absl::StatusOr<RecordPosition>&) {
    one.producer->Send(record, ignore);
    if (!times_out) one.producer->Send(record, nullptr);
    is_full.set_value();
    go_on.get_future().wait();
  });
  is_full.get_future().wait();
  CHECK(ReasonOf(one.producer->TrySend(record, nullptr)) == Reason::kOverloaded);
  if (times_out) one.producer->Send(record, nullptr);
  go_on.set_value();
  CHECK(ReasonOf(one.producer->Flush(kFlushWait)) == Reason::kOverloaded);
}

TEST_CASE("Flush returns the first failure that no callback has received, and only once", "[waiting]") {
  const OneProducer one({});
  CHECK_FALSE(one.SendAndWait({.topic = "orders", .timestamp = absl::InfiniteFuture()}).ok());
  CHECK_FALSE(one.producer->TrySend({.topic = "orders", .partition = -1}, nullptr).ok());
  CHECK(one.producer->Flush(kFlushWait) == absl::OkStatus());

  one.SendRefusedByTopic();
  one.producer->Send({.topic = "orders"}, nullptr);
  CHECK_FALSE(one.producer->Flush(kFlushWait).ok());
  CHECK(one.producer->Flush(kFlushWait) == absl::OkStatus());

  one.producer->Send({.topic = "orders", .partition = -1}, nullptr);
  one.SendRefusedByTopic();
  CHECK_THAT(one.producer->Flush(kFlushWait).ToString(), matchers::Contains("must not be negative"));
  CHECK(one.producer->Flush(kFlushWait) == absl::OkStatus());
}

TEST_CASE("Flush doesn't repeat a failure that a transaction's callback has received", "[waiting]") {
  const OneProducer one({.transactional_id = "t"});
  Producer& producer = *one.producer;
  producer.Send({.topic = "orders"}, nullptr);
  CHECK(ReasonOf(producer.Flush(kFlushWait)) == Reason::kRefused);
  REQUIRE(Await<absl::Status>([&](auto done) { producer.BeginTransaction(std::move(done)); }).ok());
  one.SendRefusedByTopic();
  CHECK_FALSE(Await<absl::Status>([&](auto done) { producer.CommitTransaction({}, std::move(done)); }).ok());
  CHECK(producer.Flush(kFlushWait) == absl::OkStatus());
}

TEST_CASE("Flushes that overlap both return the failure", "[waiting]") {
  client::UnreportedFailure unreported;
  const uint64_t first = unreported.BeginFlush();
  const uint64_t second = unreported.BeginFlush();
  unreported.Note(absl::DataLossError("lost"));
  CHECK_FALSE(unreported.EndFlush(first).ok());
  CHECK_FALSE(unreported.EndFlush(second).ok());
  CHECK(unreported.EndFlush(unreported.BeginFlush()).ok());
}

}  // namespace
}  // namespace quorate
