// Puts load on a compacted topic that has few keys and is used as a table. A producer writes continuously, and one
// consumer reads the records as they arrive. Another consumer periodically reads the whole topic, as a service does at
// startup.
//
// All three clients use librdkafka, and their results are checked. For each key, a full read must return the last value
// that was acknowledged before the read began, or a newer value. A consumer must see each partition in order.
//
// RunCompacted blocks. Only one call may run at a time.
#ifndef QUORATE_BENCH_DATA_COMPACTED_TOPIC_H_
#define QUORATE_BENCH_DATA_COMPACTED_TOPIC_H_

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "data/broker.h"
#include "support/histogram.h"

namespace quorate::bench {

struct CompactedLoad {
  int partitions = 4;
  int keys = 10'000;
  uint64_t value_bytes = 1000;
  double records_per_second = 500;  // every fiftieth record is a tombstone
  uint64_t file_bytes = 8u << 20;   // segment.bytes
  absl::Duration time = absl::Hours(1);
  int periods = 6;
};

// The measurements from one period of the run. Disk, CPU and memory usage are measured on node 1.
struct CompactedPeriod {
  double written_mb = 0;   // counts record values only
  double topic_mb = 0;     // peak size of the topic's files
  double folder_mb = 0;    // peak size of all the node's files
  double cpu_percent = 0;  // 100 is one core
  double memory_mib = 0;   // peak since the node's start
  Histogram writes;        // time from the produce call to the acknowledgement
  Histogram follows;       // time from the produce call until the tailing consumer has the record
  Histogram whole;         // time to read the whole topic
};

// Runs the load, and calls `on_period` at the end of each period. Fails if a value is missing, stale or out of order.
absl::Status RunCompacted(Brokers& brokers, const CompactedLoad& load,
                          absl::FunctionRef<void(const CompactedPeriod&)> on_period);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_DATA_COMPACTED_TOPIC_H_
