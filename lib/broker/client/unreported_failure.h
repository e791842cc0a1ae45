// File: broker/client/unreported_failure.h
//
// Keeps the first failure that a producer had no callback for, until Flush returns it.
//
// Thread-safe.
#ifndef QUORATE_BROKER_CLIENT_UNREPORTED_FAILURE_H_
#define QUORATE_BROKER_CLIENT_UNREPORTED_FAILURE_H_

#include <cstdint>
#include <utility>

#include "absl/status/status.h"
#include "base/mutex.h"

namespace quorate::client {

class UnreportedFailure {
 public:
  void Note(const absl::Status& status) {
    if (status.ok()) return;
    const MutexLock lock(mutex_);
    first_.Update(status);
  }
  // A callback receives this failure after all, as that of its transaction.
  void Forget(const absl::Status& status) {
    const MutexLock lock(mutex_);
    if (first_ == status) first_ = absl::OkStatus();
  }

  // Call BeginFlush before waiting for the records, and pass its result to EndFlush. Flushes that overlap wait for the
  // same records, so none of them may return OK because another has taken the failure.
  uint64_t BeginFlush() {
    const MutexLock lock(mutex_);
    return taken_count_;
  }
  absl::Status EndFlush(uint64_t begun) {
    const MutexLock lock(mutex_);
    if (!first_.ok()) {
      taken_ = std::exchange(first_, absl::OkStatus());
      ++taken_count_;
    }
    return taken_count_ == begun ? absl::OkStatus() : taken_;
  }

 private:
  Mutex mutex_;
  absl::Status first_ QUORATE_GUARDED_BY(mutex_);
  absl::Status taken_ QUORATE_GUARDED_BY(mutex_);  // the failure that a Flush has returned last
  uint64_t taken_count_ QUORATE_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorate::client

#endif  // QUORATE_BROKER_CLIENT_UNREPORTED_FAILURE_H_
