// The limits of this machine: the disk's own rate, and the floor, a server that does only what durability needs.
#ifndef QUORATE_BENCH_DATA_FLOOR_H_
#define QUORATE_BENCH_DATA_FLOOR_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace quorate::bench {

// Appends to a new file and syncs after each 8 MiB, until either limit is reached.
absl::StatusOr<double> SyncedSequentialMbPerSecond(const std::string& folder, absl::Duration time, uint64_t bytes_max);

// Serves on ports[0], and returns only if it can't. Each connection has a thread, which takes all requests that have
// arrived, passes them to the floors at the other ports, writes them with one sync, and responds to each as to a
// Produce. It checks nothing, and overwrites one zero-filled file in a circle.
absl::Status ServeFloor(const std::string& folder, const std::vector<int>& ports);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_DATA_FLOOR_H_
