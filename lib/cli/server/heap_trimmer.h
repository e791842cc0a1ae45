// File: cli/server/heap_trimmer.h
//
// Returns free heap memory to the system when the server falls idle. glibc keeps freed blocks that lie between live
// ones, so without this the process stays as large as its busiest moment. The library leaves this to the application.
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

  // `cpu` is the process's CPU time so far. A trim blocks allocations for a moment, so it waits until the process has
  // worked since the last trim, and has been idle since the last call.
  bool IsDue(Instant now, absl::Duration cpu) {
    const absl::Duration elapsed = now - std::exchange(checked_at_, now);
    const bool is_idle = cpu - std::exchange(cpu_at_check_, cpu) < elapsed / kElapsedPerIdleCpu;
    if (!is_idle || cpu - cpu_at_trim_ < kWorkPerTrim) return false;
    cpu_at_trim_ = cpu;
    return true;
  }

 private:
  static constexpr int kElapsedPerIdleCpu = 20;
  static constexpr absl::Duration kWorkPerTrim = absl::Seconds(1);

  Instant checked_at_;
  absl::Duration cpu_at_check_;
  absl::Duration cpu_at_trim_;
};

}  // namespace quorate::cli

#endif  // QUORATE_CLI_SERVER_HEAP_TRIMMER_H_
