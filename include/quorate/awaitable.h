// File: quorate/awaitable.h
//
// Makes any callback-based call awaitable, in a coroutine of any library that accepts standard awaiters:
//
//   auto total = co_await quorate::Awaitable<absl::StatusOr<std::string>>(
//       [&](auto done) { member->Write("+1", std::move(done)); });
//
// The coroutine usually resumes inside the callback, so on the node's apply thread. It may await the next call there,
// but must move to another thread before it blocks. Don't destroy it while it waits.
#ifndef QUORATE_AWAITABLE_H_
#define QUORATE_AWAITABLE_H_

#include "quorate/language.h"
// The check comes first, because <coroutine> has an error of its own, with misleading advice.
#include <atomic>
#include <coroutine>
#include <optional>
#include <utility>

#include "absl/functional/any_invocable.h"

namespace quorate {

template <typename Result>
class [[nodiscard]] Awaitable {
 public:
  using Done = absl::AnyInvocable<void(Result) &&>;

  // `call` runs when the object is awaited.
  explicit Awaitable(absl::AnyInvocable<void(Done) &&> call) : call_(std::move(call)) {}
  // Only before it is awaited.
  Awaitable(Awaitable&& other) noexcept : call_(std::move(other.call_)) {}

  [[nodiscard]] bool await_ready() const { return false; }
  bool await_suspend(std::coroutine_handle<> coroutine) {
    // The coroutine must not go on while `call_` still uses its variables, so whichever ends last continues it.
    std::move(call_)([this, coroutine](Result result) {
      result_ = std::move(result);
      if (one_has_ended_.exchange(true)) coroutine.resume();
    });
    return !one_has_ended_.exchange(true);
  }
  Result await_resume() { return *std::move(result_); }

 private:
  absl::AnyInvocable<void(Done) &&> call_;
  std::optional<Result> result_;
  std::atomic<bool> one_has_ended_{false};
};

}  // namespace quorate

#endif  // QUORATE_AWAITABLE_H_
