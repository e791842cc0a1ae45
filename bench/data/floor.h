// Measures two limits of this machine. The first is the disk's own write rate. The second is the write rate of the
// "floor", a server that does the bare minimum for a durable write.
#ifndef QUORATE_BENCH_DATA_FLOOR_H_
#define QUORATE_BENCH_DATA_FLOOR_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace quorate::bench {

// Appends to a new file and syncs after each 8 MiB, until `time` has passed or `bytes_max` bytes are written.
absl::StatusOr<double> SyncedSequentialMbPerSecond(const std::string& folder, absl::Duration time, uint64_t bytes_max);

// Runs the floor server on ports[0], and returns only on an error. Each connection has its own thread. The thread takes
// all requests that have arrived and forwards them to the floor servers at the other ports. It then writes the requests
// to disk with one sync, and sends a Produce response for each request. The server validates nothing, and uses one
// zero-filled file as a ring buffer.
absl::Status ServeFloor(const std::string& folder, const std::vector<int>& ports);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_DATA_FLOOR_H_
