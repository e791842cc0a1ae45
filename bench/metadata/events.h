// Runs a series of events on a simulated large cluster. First, topics are created. Then one broker dies and returns,
// another shuts down, and a third loses its disk. Finally, all brokers lose power, and topics are deleted.
#ifndef QUORATE_BENCH_METADATA_EVENTS_H_
#define QUORATE_BENCH_METADATA_EVENTS_H_

#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "model.h"

namespace quorate::bench {

struct ClusterSize {
  int partitions = 200'000;  // each partition has three replicas
  int brokers = 3;
  int partitions_per_topic = 100;
};

struct Event {
  std::string name;
  EventCost cost;
};

// Runs all events. After each event, passes its name and cost to the callback `note`.
absl::Status RunEvents(const ClusterSize& size, absl::FunctionRef<void(const Event&)> note);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_METADATA_EVENTS_H_
