// File: net/monotonic.h
//
// The time that socket timeouts and backoffs go by. Real sockets and threads make real time the only one that makes
// sense; nothing outside this room and the gRPC adapter uses this. Any thread.
#ifndef QUORATE_NET_MONOTONIC_H_
#define QUORATE_NET_MONOTONIC_H_

#include <chrono>

#include "quorate/environment.h"
#include "quorate/system.h"

namespace quorate::net {

inline Instant MonotonicNow() { return SystemClock()->Now(); }

// The same moment for std::condition_variable::wait_until. Not for Instant::Infinite.
inline std::chrono::steady_clock::time_point ToTimePoint(Instant when) {
  return std::chrono::steady_clock::time_point(
      std::chrono::duration_cast<std::chrono::steady_clock::duration>(std::chrono::nanoseconds(when.nanos())));
}

}  // namespace quorate::net

#endif  // QUORATE_NET_MONOTONIC_H_
