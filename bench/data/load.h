// Producers and a consumer that use as little CPU as possible, because they share the cores with the brokers. One
// thread drives all producer connections. Each request is encoded once and sent many times.
#ifndef QUORATE_BENCH_DATA_LOAD_H_
#define QUORATE_BENCH_DATA_LOAD_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "support/histogram.h"

namespace quorate::bench {

int64_t MonotonicNanos();

// A topic as clients see it.
struct Destination {
  std::string topic = {};
  int partitions = 1;
  std::vector<int> ports = {};  // the ports of nodes 1, 2, …
  bool tls = false;
  bool has_metadata = true;  // false: skip the Metadata request and send everything to node 1
  std::string folder = {};   // a load fails when this folder's file system is nearly full
};

// A callback that receives a batch's partition and base offset, and a time from MonotonicNanos().
using OnBatch = std::function<void(int partition, int64_t offset, int64_t nanos)>;

struct Load {
  size_t batch_bytes = 64 << 10;
  size_t batches_per_request = 1;
  int producers = 4;     // each producer has one connection to each leader
  size_t in_flight = 5;  // requests per connection
  // The target write rate. With 0, the producers send as fast as the brokers respond. Otherwise requests follow a
  // schedule, and a request's latency is measured from its scheduled time.
  double bytes_per_second = 0;
  absl::Duration time = absl::Minutes(5);
  uint64_t bytes_min = 0;                   // extends the load until this much is written, up to 4 * `time`
  uint64_t bytes_max = UINT64_MAX;          // the load ends early once this much is written
  const std::atomic<bool>* stop = nullptr;  // ends the load early when set
  OnBatch on_acknowledged = nullptr;        // receives the request's start time as `nanos`
};

struct Interval {
  uint64_t bytes = 0;
  int64_t longest_nanos = 0;  // the highest latency of the requests that ended in this interval
};
inline constexpr int64_t kIntervalNanos = 250'000'000;

struct Traffic {
  uint64_t bytes = 0;
  double seconds = 0;
  Histogram latency = {};
  std::vector<Interval> timeline = {};
  // The producers reconnect after each error. The time lost counts towards the latency of the next acknowledged
  // request.
  int reconnects = 0;

  void Record(int64_t at_nanos, uint64_t more_bytes, int64_t latency_nanos);
};

// Writes with acks=-1.
absl::StatusOr<Traffic> Produce(const Destination& to, const Load& load);

// Reads all partitions from node 1, beginning at offset 0. Uses the default fetch sizes of Kafka's consumer. Stops once
// `is_complete` is set and every partition has been read to its end. Returns the number of bytes read.
absl::StatusOr<uint64_t> Consume(const Destination& from, const std::atomic<bool>& is_complete,
                                 const OnBatch& on_batch = nullptr);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_DATA_LOAD_H_
