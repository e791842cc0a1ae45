// Measures a quorum under four persistent conditions:
//
// 1. One voter may lead only as a last resort, and the leader crashes.
// 2. All disks are slow.
// 3. The leader pauses repeatedly.
// 4. Reads pile up during an outage.
//
// The first three measurements run in simulated time. The fourth uses real threads, because the waiting reads cost CPU
// time, which simulated time doesn't show.
#ifndef QUORATE_BENCH_ELECTION_LASTING_H_
#define QUORATE_BENCH_ELECTION_LASTING_H_

#include <atomic>
#include <cstdint>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "support/results.h"

namespace quorate::bench {

struct LastingOptions {
  int crashes = 200;
  absl::Duration span = absl::Minutes(10);  // length of the pause test; each slow-disk test runs a tenth as long
  absl::Duration outage = absl::Seconds(8);
  uint64_t seed = 1;
  const std::atomic<bool>* cancelled = nullptr;
};

// Runs all four measurements. Adds a table to `results`, and figures whose names begin with "election.lasting.".
absl::Status RunLasting(const LastingOptions& options, Results* results);

// Cuts all network links for `outage`, while callers keep calling ReadBarrier at the given rate. Returns the seconds
// from the outage's end until a leader commits a record, or DeadlineExceeded after two minutes.
absl::StatusOr<double> LeaderAfterWaitingReads(int reads_per_second, absl::Duration outage);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_ELECTION_LASTING_H_
