// Delays each fsync and fdatasync of this process's later children, with seccomp's notifications (Linux 5.5). That
// needs no root, and also reaches Go programs, which bypass the C library.
#ifndef QUORATE_BENCH_ELECTION_SYNC_GATE_H_
#define QUORATE_BENCH_ELECTION_SYNC_GATE_H_

#include <cstdint>
#include <deque>
#include <utility>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "posix.h"

namespace quorate::bench {

class SyncGate {
 public:
  // This process must not sync afterwards, because it would wait for itself.
  absl::Status Install();
  // The delay may be infinite. It also applies to the syncs that wait already.
  void set_delay(absl::Duration delay) { delay_ = delay; }

  // Call Hold when it is readable. It is -1 before Install.
  [[nodiscard]] int fd() const { return listener_.get(); }
  void Hold();
  // Lets the syncs pass that are due, and returns when the next one is.
  int64_t Release();

 private:
  OwnedFd listener_;
  absl::Duration delay_;
  std::deque<std::pair<int64_t, uint64_t>> held_;  // since when, and the notification's id
};

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_ELECTION_SYNC_GATE_H_
