// The frames that all systems get, and the rows that time a single event: a start, a failover, a topic's creation.
#ifndef QUORATE_BENCH_DATA_ROWS_H_
#define QUORATE_BENCH_DATA_ROWS_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "data/broker.h"
#include "wire/messages/produce.h"

namespace quorate::bench {

inline constexpr int16_t kProduceVersion = 9;

// One batch of about `bytes`, of records of a KiB (or one smaller one) that no codec would make smaller.
std::string Batch(size_t bytes);
// A request with acks=-1 that brings `batch` to each of the partitions.
std::string ProduceFrame(const std::string& topic, const std::vector<int>& partitions, absl::string_view batch);
// Fails with the first error in the response.
absl::Status CheckProduced(const wire::ProduceResponse& response);
absl::Status ReceiveProduced(KafkaClient& client);
// The topic's partitions by the id of their leader.
absl::StatusOr<std::map<int, std::vector<int>>> PartitionsByLeader(KafkaClient& client, const std::string& topic);

// From the start of the process to the first acknowledged record, for a topic that exists.
absl::StatusOr<double> StartToFirstRecordMs(Brokers& brokers);
// Makes that topic.
absl::Status PrepareFirstRecord(Brokers& brokers);

// A topic with so many partitions is created, and each of them takes a record.
absl::StatusOr<double> CreateAndFillMs(Brokers& brokers, int partitions);

// One try: each partition of the topic takes a record with acks=-1, at the leader that node `asked` names.
absl::Status WriteToEachPartition(const Brokers& brokers, int asked, const std::string& topic);

// The longest time between two acknowledgements, for a client that asks again at once, while the partition's leader is
// killed. Of three nodes.
absl::StatusOr<double> GapOfKilledLeaderMs(Brokers& brokers);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_DATA_ROWS_H_
