// Builds the Produce requests that the benchmark sends to every system. Also times single events: a broker's start, a
// failover, and a topic's creation.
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

// Builds an incompressible batch of about `bytes`. It holds records of 1,000 bytes, or a single smaller record.
std::string Batch(size_t bytes);
// Encodes a Produce request with acks=-1 that writes `batch` to each of the partitions.
std::string ProduceFrame(const std::string& topic, const std::vector<int>& partitions, absl::string_view batch);
// Fails with the first error in the response.
absl::Status CheckProduced(const wire::ProduceResponse& response);
absl::Status ReceiveProduced(KafkaClient& client);
// Returns the topic's partitions, grouped by the node id of their leader.
absl::StatusOr<std::map<int, std::vector<int>>> PartitionsByLeader(KafkaClient& client, const std::string& topic);

// Measures the time from process start to the first acknowledged record. Call PrepareFirstRecord first.
absl::StatusOr<double> StartToFirstRecordMs(Brokers& brokers);
// Creates the topic for StartToFirstRecordMs.
absl::Status PrepareFirstRecord(Brokers& brokers);

// Measures the time to create a topic and write one record to each of its partitions.
absl::StatusOr<double> CreateAndFillMs(Brokers& brokers, int partitions);

// Writes one record with acks=-1 to each partition, without retries. `asked` is the id of the node that receives the
// Metadata request for the partitions' leaders.
absl::Status WriteToEachPartition(const Brokers& brokers, int asked, const std::string& topic);

// Kills a partition's leader in a cluster of three nodes, while a client writes continuously and retries without
// backoff. Returns the longest time between two acknowledgements.
absl::StatusOr<double> GapOfKilledLeaderMs(Brokers& brokers);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_DATA_ROWS_H_
