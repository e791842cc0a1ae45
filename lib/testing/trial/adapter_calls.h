// The calls that an adapter on trial has yet to complete. It may do so on any thread, and a faulty one late, twice or
// never. The node hears of each call once, on the trial's thread.
#ifndef QUORATE_TESTING_TRIAL_ADAPTER_CALLS_H_
#define QUORATE_TESTING_TRIAL_ADAPTER_CALLS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "base/mutex.h"
#include "quorate/environment.h"

namespace quorate::testing {

class AdapterCalls {
 public:
  // Returns the callback to give to the adapter in place of `done`. `name` is a literal.
  template <typename Result>
  absl::AnyInvocable<void(Result) &&> Track(const char* name, absl::AnyInvocable<void(Result) &&> done) {
    const auto result = std::make_shared<Result>(Abandoned());
    const uint64_t id =
        Begin(name, [result, done = std::move(done)]() mutable { std::move(done)(std::move(*result)); });
    return [state = state_, id, name, result](Result given) {
      state->Complete(id, name, [&] { *result = std::move(given); });
    };
  }

  // Whether Deliver has nothing to wait for, and nothing to say.
  [[nodiscard]] bool idle() const;
  [[nodiscard]] bool all_completed() const;
  void AwaitAll(absl::Duration timeout) const;
  // Runs the callbacks of the completed calls. Fails if a call is still open, or was completed twice.
  absl::Status Deliver();
  // Runs all callbacks, those of open calls with an error. A node needs that before it ends.
  void Abandon();

 private:
  struct OpenCall {
    const char* name;
    Task deliver;
  };
  // Shared with the adapter's callbacks, which may outlive the trial.
  struct SharedState {
    void Complete(uint64_t id, const char* name, absl::FunctionRef<void()> store_result);

    Mutex mutex;
    CondVar changed;
    std::map<uint64_t, OpenCall> open QUORATE_GUARDED_BY(mutex);
    std::deque<Task> completed QUORATE_GUARDED_BY(mutex);
    absl::Status fault QUORATE_GUARDED_BY(mutex);
  };

  static absl::Status Abandoned();
  uint64_t Begin(const char* name, Task deliver);
  void RunCompleted();

  const std::shared_ptr<SharedState> state_ = std::make_shared<SharedState>();
  uint64_t calls_ = 0;
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTING_TRIAL_ADAPTER_CALLS_H_
