// The workloads that put a system under load, one for each row of the result table. The caller deletes the topics that
// a workload creates.
#ifndef QUORATE_BENCH_DATA_MEASUREMENTS_H_
#define QUORATE_BENCH_DATA_MEASUREMENTS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "data/load.h"
#include "data/system.h"

namespace quorate::bench {

inline constexpr int kBusyPartitions = 8;

struct Figure {
  std::string key;    // the name in the JSON output, ending with the unit
  std::string label;  // the name in the table
  double value = 0;
};

struct Measurement {
  std::vector<Figure> figures = {};
  std::vector<Interval> timeline = {};
  std::vector<std::string> notes = {};
};

struct Extent {
  absl::Duration time;
  uint64_t bytes_min = 0;   // a sustained load runs longer than `time` if it hasn't yet written this much
  uint64_t disk_bytes = 0;  // the most disk space that a topic may use
};

// ---- sustained.cc

// Returns the figures for a write load that has just ended. `before` is the resource usage at the load's start. The
// first figure is the throughput in MB/s.
Measurement DescribeWrites(const System& system, const Traffic& traffic, const Resources& before);

// Runs a set of workloads in rounds, until the JIT compiler of Kafka's JVM is nearly idle. No new round begins once
// `time_max` has passed.
absl::Status WarmUp(System& system, absl::Duration time_max, bool tls);

absl::StatusOr<Measurement> SustainedWrites(System& system, const Extent& extent, int partitions, size_t batch_bytes,
                                            bool tls);
absl::StatusOr<Measurement> OneRecordAtATime(System& system, const Extent& extent, bool tls);
// Measures a consumer that reads a backlog on an idle system. Then measures a steady producer's latency while the
// consumer reads a second backlog. With `cold`, the backlogs are first evicted from the page cache.
absl::StatusOr<Measurement> CatchUp(System& system, const Extent& extent, bool cold);
// Measures the latency of 64 KiB batches, from a batch's scheduled send time until a consumer has received the batch.
absl::StatusOr<Measurement> EndToEnd(System& system, const Extent& extent, double bytes_per_second);

// ---- real_clients.cc. Both producers are idempotent, and compress JSON records. Figures count uncompressed bytes.

absl::StatusOr<Measurement> LibrdkafkaWrites(System& system, const Extent& extent, const std::string& codec);
// `libraries`: the folder with Kafka's jars.
absl::StatusOr<Measurement> PerfTestWrites(System& system, const Extent& extent, const std::string& codec,
                                           const std::string& libraries);

// ---- overhead.cc. Each function measures a feature's cost in CPU time per request. It compares brokers that have the
// feature turned on with brokers that have it turned off. All other options come from `plain`.

absl::StatusOr<Measurement> CostOfAcls(const BrokerOptions& plain, absl::Duration time);
absl::StatusOr<Measurement> CostOfMetrics(const BrokerOptions& plain, absl::Duration time);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_DATA_MEASUREMENTS_H_
