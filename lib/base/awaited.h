// File: base/awaited.h
//
// The result of a call with a callback, for a thread that waits for a limited time. A wait without a limit is Await, in
// quorate/blocking.h.
//
//   Awaited<absl::Status> flushed;
//   log->Flush(flushed.Callback());
//   return flushed.WaitFor(timeout) ? flushed.Take() : TooLate();
//
// One thread waits. Any thread may run the callback, also after this object has ended.
#ifndef QUORATE_BASE_AWAITED_H_
#define QUORATE_BASE_AWAITED_H_

#include <algorithm>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "absl/time/time.h"

namespace quorate {

template <typename Result>
class Awaited {
 public:
  [[nodiscard]] auto Callback() const {
    return [state = state_](Result result) {
      std::unique_lock<std::mutex> lock(state->mutex);
      state->result.emplace(std::move(result));
      lock.unlock();  // or the woken thread would sleep again, for the mutex
      state->came.notify_all();
    };
  }

  // Returns whether the result has come. The timeout may be infinite, and is measured on the machine's monotonic clock.
  bool WaitFor(absl::Duration timeout) {
    constexpr absl::Duration kLongest = absl::Hours(24 * 365 * 100);  // a longer one overflows the deadline
    const auto wait = absl::ToChronoNanoseconds(std::clamp(timeout, absl::ZeroDuration(), kLongest));
    std::unique_lock<std::mutex> lock(state_->mutex);
    return state_->came.wait_for(lock, wait, [this] { return state_->result.has_value(); });
  }

  // Blocks until the result has come. Call it at most once.
  Result Take() {
    std::unique_lock<std::mutex> lock(state_->mutex);
    state_->came.wait(lock, [this] { return state_->result.has_value(); });
    return *std::move(state_->result);
  }

 private:
  struct State {
    std::mutex mutex;
    std::condition_variable came;
    std::optional<Result> result;
  };

  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace quorate

#endif  // QUORATE_BASE_AWAITED_H_
