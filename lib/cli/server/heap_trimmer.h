// File: cli/server/heap_trimmer.h
//
// Returns free heap memory to the operating system when the server becomes idle. On its own, glibc keeps free blocks
// that lie between blocks in use, so the process would stay at its peak size. This class belongs to the command-line
// program, because the quorate library leaves heap trimming to the application.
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

  // Whether to trim now. `cpu` is the process's CPU time so far. Trimming briefly blocks allocations, so two conditions
  // must hold. The process must have been idle since the previous call. It must also have used at least kWorkPerTrim of
  // CPU time since the previous trim.
  bool IsDue(Instant now, absl::Duration cpu) {
    const absl::Duration elapsed = now - std::exchange(checked_at_, now);
    const bool is_idle = cpu - std::exchange(cpu_at_check_, cpu) < elapsed / kElapsedPerIdleCpu;
    if (!is_idle || cpu - cpu_at_trim_ < kWorkPerTrim) return false;
    cpu_at_trim_ = cpu;
    return true;
  }

 private:
  static constexpr int kElapsedPerIdleCpu = 20;  // the process is idle if it uses less than 1/20 of one core
  static constexpr absl::Duration kWorkPerTrim = absl::Seconds(1);

  Instant checked_at_;
  absl::Duration cpu_at_check_;
  absl::Duration cpu_at_trim_;
};

}  // namespace quorate::cli

#endif  // QUORATE_CLI_SERVER_HEAP_TRIMMER_H_
