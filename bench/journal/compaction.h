// Measures the disk usage and append latency of a compacted partition while its few keys are overwritten continuously.
//
// RunCompacted blocks. Only one thread may call it at a time.
#ifndef QUORATE_BENCH_JOURNAL_COMPACTION_H_
#define QUORATE_BENCH_JOURNAL_COMPACTION_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "support/histogram.h"

namespace quorate::bench {

struct CompactedCell {
  int keys = 10'000;
  size_t value_bytes = 1000;
  double megabytes_per_second = 20;
  absl::Duration time = absl::Seconds(30);
  bool compacts = true;
};

struct CompactedFigures {
  double written_mb = 0;
  double largest_mb = 0;  // the partition's peak size on disk
  double final_mb = 0;    // the partition's size after the final compaction
  Histogram latency;      // append latency
};

// Runs the load on a new journal in `directory`. Fails if the log doesn't end up with each key's last written value.
absl::StatusOr<CompactedFigures> RunCompacted(const std::string& directory, const CompactedCell& cell);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_JOURNAL_COMPACTION_H_
