// So many callers, each of which waits for its answer before it asks again: what commits cost, and how many there are.
#ifndef QUORATE_BENCH_COMPARE_CLOSED_LOOP_H_
#define QUORATE_BENCH_COMPARE_CLOSED_LOOP_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "compare/put_client.h"
#include "compare/system.h"
#include "support/histogram.h"

namespace quorate::compare {

constexpr int kKeys = 1000;  // that a commit cell draws from, at most
constexpr int kFillers = 256;

struct CommitCell {
  int callers = 1;
  size_t bytes = 100;
  int keys = kKeys;
  absl::Duration length_max = absl::InfiniteDuration();
};
// It is short, and has few keys, because most systems keep their state and much of their log in memory.
constexpr CommitCell kLargeRecords{4, 1'000'000, 16, absl::Seconds(2)};

struct CommitResult {
  bench::Histogram latency;
  double seconds = 0;
  double cpu_ms = 0;          // of the three servers
  double machine_cpu_ms = 0;  // with the client and the kernel's threads
  uint64_t disk_bytes = 0;    // of the three servers
  // Adds a further run of the same cell.
  void Merge(const CommitResult& other);
  [[nodiscard]] double ops_per_s() const { return static_cast<double>(latency.count()) / seconds; }
  [[nodiscard]] double PerCommit(double total) const { return total / static_cast<double>(latency.count()); }
  [[nodiscard]] double cpu_ms_per_1000() const { return PerCommit(cpu_ms * 1000); }
  [[nodiscard]] double machine_cpu_ms_per_1000() const { return PerCommit(machine_cpu_ms * 1000); }
  [[nodiscard]] double disk_bytes_per_commit() const { return PerCommit(static_cast<double>(disk_bytes)); }
};

// Makes sure that the keys of the cells are there, and that each of `callers` has had a write acknowledged. A server
// that opens a session for each caller has then done so before the clock runs.
absl::Status MakeKeys(PutClient& client, int callers);
absl::StatusOr<CommitResult> RunClosedLoop(System& system, PutClient& client, const CommitCell& cell,
                                           absl::Duration warm_up, absl::Duration duration);
// Writes `entries` values of `bytes` over `keys` keys, and waits for all of them.
absl::Status Fill(PutClient& client, int64_t entries, int64_t keys, size_t bytes, int callers = kFillers);

}  // namespace quorate::compare

#endif  // QUORATE_BENCH_COMPARE_CLOSED_LOOP_H_
