// A cluster with the topic `orders`, and helpers for consumers of the group `g`.
#ifndef QUORATE_TESTS_BROKER_CLIENT_GROUP_CLUSTER_H_
#define QUORATE_TESTS_BROKER_CLIENT_GROUP_CLUSTER_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "node/records_fixture.h"

namespace quorate::node {

class GroupCluster : public RecordsCluster {
 public:
  GroupCluster(int nodes, int32_t partitions) : RecordsCluster(nodes) {
    Configure([](NodeOptions& options) { options.broker.offsets_topic_partitions = 1; });
    StartAll();
    REQUIRE(Create(1, "orders", partitions, static_cast<int16_t>(nodes)).ok());
  }

  // Each record's value is its number, counted from 0.
  void Fill(int32_t partition, int count) {
    const std::unique_ptr<Producer> producer = MakeProducer(1, {.compression = RecordCompression::kZstd});
    int stored = 0;
    for (int i = 0; i < count; ++i) {
      producer->Send({.topic = "orders", .partition = partition, .value = std::to_string(i)},
                     [&](const absl::StatusOr<RecordPosition>& result) { stored += result.ok() ? 1 : 0; });
    }
    REQUIRE(Await([&] { return stored == count; }));
  }

  std::unique_ptr<Consumer> Subscribe(int at, ConsumerOptions options = {}) {
    options.group_id = "g";
    std::unique_ptr<Consumer> consumer = MakeConsumer(at, std::move(options));
    REQUIRE(consumer->Subscribe({"orders"}, {}).ok());
    return consumer;
  }

  // Returns the first result that has records.
  Consumer::Polled PollRecords(Consumer& consumer) {
    Consumer::Polled polled;
    REQUIRE(Await([&] {
      if (polled.empty()) polled = consumer.Poll(absl::ZeroDuration()).value();
      return !polled.empty();
    }));
    return polled;
  }

  absl::Status Commit(Consumer& consumer, int32_t partition, int64_t offset) {
    std::optional<absl::Status> done;
    consumer.Commit({{{"orders", partition}, Offset(offset)}}, [&](absl::Status status) { done = std::move(status); });
    REQUIRE(Await([&] { return done.has_value(); }, absl::Minutes(5)));
    return *done;
  }

  // Lets the commits in flight end first.
  int64_t Committed(int at, int32_t partition) {
    executor().RunFor(absl::Seconds(1));
    const std::unique_ptr<Consumer> reader = MakeConsumer(at, {.group_id = "g"});
    std::optional<absl::StatusOr<Positions>> found;
    reader->Committed({{"orders", partition}}, [&](absl::StatusOr<Positions> all) { found = std::move(all); });
    REQUIRE(Await([&] { return found.has_value(); }, absl::Minutes(5)));
    return found->value().at(0).second.value();
  }
};

}  // namespace quorate::node

#endif  // QUORATE_TESTS_BROKER_CLIENT_GROUP_CLUSTER_H_
