// Extends NodeCluster with in-process producers and consumers. Its helpers advance the simulated clock until a result
// arrives.
#ifndef QUORATE_TESTS_NODE_RECORDS_FIXTURE_H_
#define QUORATE_TESTS_NODE_RECORDS_FIXTURE_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/node_cluster.h"
#include "quorate/consumer.h"
#include "quorate/producer.h"
#include "support/catch.h"

namespace quorate::node {

using Stored = std::optional<absl::StatusOr<RecordPosition>>;

class RecordsCluster : public NodeCluster {
 public:
  explicit RecordsCluster(int voters = 1, uint64_t seed = 1, int brokers_only = 0)
      : NodeCluster(voters, brokers_only, seed) {}

  std::unique_ptr<Producer> MakeProducer(int at, ProducerOptions options = {}) {
    absl::StatusOr<std::unique_ptr<Producer>> producer = Producer::Create(At(at).node.get(), options);
    INFO(producer.status());
    REQUIRE(producer.ok());
    return *std::move(producer);
  }
  std::unique_ptr<Consumer> MakeConsumer(int at, ConsumerOptions options = {}) {
    absl::StatusOr<std::unique_ptr<Consumer>> consumer = Consumer::Create(At(at).node.get(), options);
    INFO(consumer.status());
    REQUIRE(consumer.ok());
    return *std::move(consumer);
  }

  absl::StatusOr<RecordPosition> Send(Producer& producer, const ProducerRecord& record) {
    Stored stored;
    producer.Send(record, [&](absl::StatusOr<RecordPosition> result) { stored = std::move(result); });
    REQUIRE(Await([&] { return stored.has_value(); }, absl::Minutes(5)));
    return *stored;
  }
  absl::StatusOr<FetchedRecords> Read(Consumer& consumer, const TopicPartition& partition, ReadFrom from,
                                      ReadOptions options = {}) {
    std::optional<absl::StatusOr<FetchedRecords>> read;
    consumer.Read(partition, from, options, [&](absl::StatusOr<FetchedRecords> records) { read = std::move(records); });
    REQUIRE(Await([&] { return read.has_value(); }, absl::Minutes(5)));
    return *std::move(read);
  }
  // Returns the partition's values from the beginning up to the high watermark.
  std::vector<std::string> ReadAll(Consumer& consumer, const TopicPartition& partition) {
    std::vector<std::string> values;
    ReadFrom from = ReadFrom::Beginning();
    while (true) {
      const absl::StatusOr<FetchedRecords> read = Read(consumer, partition, from);
      INFO(read.status());
      REQUIRE(read.ok());
      for (const ConsumerRecord& record : read->records) values.emplace_back(record.value.value_or("(null)"));
      if (read->next >= read->high_watermark) return values;
      from = ReadFrom::At(read->next);
    }
  }
};

}  // namespace quorate::node

#endif  // QUORATE_TESTS_NODE_RECORDS_FIXTURE_H_
