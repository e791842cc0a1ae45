// Measures a journal's append rate and startup time. The journal is the write-ahead log for all partitions in a data
// directory.
//
// Both functions block. Only one thread may call them at a time.
#ifndef QUORATE_BENCH_JOURNAL_LOAD_H_
#define QUORATE_BENCH_JOURNAL_LOAD_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "broker/journal/journal.h"
#include "support/histogram.h"

namespace quorate::bench {

struct AppendCell {
  size_t batch_bytes = 16u << 10;
  int partitions = 100;
  int in_flight = 64;  // the most appends that may be pending at once
  journal::FlushMode flush = journal::FlushMode::kJournal;
  absl::Duration time = absl::Seconds(3);
};

struct AppendFigures {
  double megabytes = 0;
  double seconds = 0;
  double cpu_seconds = 0;       // CPU time of the whole process, including load_cpu_seconds
  double load_cpu_seconds = 0;  // CPU time of the thread that builds the batches and calls Append
  uint64_t appends = 0;
  uint64_t syncs = 0;         // syncs of single files, nearly always of the write-ahead log
  uint64_t common_syncs = 0;  // syncs of all files at once, after batches are written back to segments
  Histogram latency;
};

// `directory` must be an empty directory, or hold the files of an earlier run.
absl::StatusOr<AppendFigures> RunAppends(const std::string& directory, const AppendCell& cell);

// Forks a child process that appends `bytes` as fast as it can and exits without closing the journal. Returns the time
// that Journal::Open takes afterwards. With `cold`, the files are first evicted from the page cache.
absl::StatusOr<absl::Duration> StartAfterKill(const std::string& directory, uint64_t bytes, bool cold);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_JOURNAL_LOAD_H_
