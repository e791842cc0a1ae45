// File: quorum/writes/open_writes.h
//
// Counts the application's writes or proposals from their call to their end, and refuses those beyond the limits. It
// does so on the caller's thread. A burst would otherwise queue for the engine's strand without a bound, and the leader
// would be deaf while it refused them one by one.
//
// Thread-safe.
#ifndef QUORATE_QUORUM_WRITES_OPEN_WRITES_H_
#define QUORATE_QUORUM_WRITES_OPEN_WRITES_H_

#include <atomic>
#include <cstddef>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"

namespace quorate::quorum {

class OpenWrites {
 public:
  // `noun` names them in the error.
  OpenWrites(const char* noun, size_t count_max, size_t bytes_max)
      : noun_(noun), count_max_(count_max), bytes_max_(bytes_max) {}

  // Fails with kOverloaded, and then counts nothing.
  absl::Status Begin(size_t bytes) {
    const size_t count = count_.fetch_add(1, std::memory_order_relaxed);
    const size_t before = bytes_.fetch_add(bytes, std::memory_order_relaxed);
    if (count < count_max_ && before + bytes <= bytes_max_) return absl::OkStatus();
    End(1, bytes);
    return MakeError(
        Reason::kOverloaded, Outcome::kNotApplied,
        absl::StrCat("the queue of ", noun_, " is full: ", count, " ", noun_, " with ", before,
                     " bytes wait (limits: pending_bytes_max = ", bytes_max_, ", ", count_max_, " ", noun_, ")"));
  }
  void End(size_t count, size_t bytes) {
    count_.fetch_sub(count, std::memory_order_relaxed);
    bytes_.fetch_sub(bytes, std::memory_order_relaxed);
  }

 private:
  const char* const noun_;
  const size_t count_max_;
  const size_t bytes_max_;
  std::atomic<size_t> count_{0};
  std::atomic<size_t> bytes_{0};
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_OPEN_WRITES_H_
