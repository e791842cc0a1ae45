// What is measured, a function for each kind of row. All of them use the same client and the same frames for each
// system.
#ifndef QUORATE_BENCH_DATA_ROWS_H_
#define QUORATE_BENCH_DATA_ROWS_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "data/broker.h"

namespace quorate::bench {

struct Throughput {
  double mb_per_cpu_second = 0;  // of the broker's CPU
  double mb_per_second = 0;
};

// `bytes` in batches of `batch_bytes` over 12 partitions, acks=-1, five requests on their way. On one node.
absl::StatusOr<Throughput> Write(Brokers& brokers, size_t batch_bytes, uint64_t bytes);
// Reads what was written to the topic of the last Write with this size, from its beginning.
absl::StatusOr<Throughput> Read(Brokers& brokers, size_t batch_bytes);

// The median of `count` writes of one record of 100 bytes, one after the other, acks=-1.
absl::StatusOr<double> OneAtATimeMs(Brokers& brokers, int replicas, int count);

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
