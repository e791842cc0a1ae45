// File: cli/server/heap_trimmer.h
//
// Returns free heap memory to the system when the server becomes idle. glibc keeps freed blocks that lie between live
// blocks, so without trimming the process would stay at its peak size. The quorate library never trims the heap; that
// is the application's job.
//
// Not thread-safe.
#ifndef QUORATE_CLI_SERVER_HEAP_TRIMMER_H_
#define QUORATE_CLI_SERVER_HEAP_TRIMMER_H_

#include <malloc.h>

#include <ctime>
#include <utility>

#include "absl/time/time.h"
#include "quorate/environment.h"

namespace quorate::cli {

class HeapTrimmer {
 public:
  // Call it about once a second.
  void Check(Instant now) {
    if (!IsDue(now, absl::Seconds(static_cast<double>(std::clock()) / CLOCKS_PER_SEC))) return;
#ifdef __GLIBC__
    ::malloc_trim(0);
#endif
  }

  // Whether to trim now. `cpu` is the process's CPU time so far. A trim briefly blocks allocations, so it is due only
  // if the process has been idle since the last call, and has used kWorkPerTrim of CPU time since the last trim.
  bool IsDue(Instant now, absl::Duration cpu) {
    const absl::Duration elapsed = now - std::exchange(checked_at_, now);
    const bool is_idle = cpu - std::exchange(cpu_at_check_, cpu) < elapsed / kElapsedPerIdleCpu;
    if (!is_idle || cpu - cpu_at_trim_ < kWorkPerTrim) return false;
    cpu_at_trim_ = cpu;
    return true;
  }

 private:
  static constexpr int kElapsedPerIdleCpu = 20;  // the process counts as idle below 1/20 of one core
  static constexpr absl::Duration kWorkPerTrim = absl::Seconds(1);

  Instant checked_at_;
  absl::Duration cpu_at_check_;
  absl::Duration cpu_at_trim_;
};

}  // namespace quorate::cli

#endif  // QUORATE_CLI_SERVER_HEAP_TRIMMER_H_
