// What the conformance suites are written with: checks that return instead of throwing, and a way to wait for a
// callback.
#ifndef QUORATE_TESTING_CONFORMANCE_SUPPORT_H_
#define QUORATE_TESTING_CONFORMANCE_SUPPORT_H_

#include <chrono>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "quorate/environment.h"
#include "quorate/storage.h"
#include "quorate/system.h"
#include "testing/missing_features.h"

// In a function that returns absl::Status: ends it with an error unless `condition` holds. The rest says more.
#define QUORATE_EXPECT(condition, ...)                                                                              \
  do {                                                                                                              \
    if (!(condition)) {                                                                                             \
      return absl::InternalError(absl::StrCat("line ", __LINE__, ": " #condition " does not hold. ", __VA_ARGS__)); \
    }                                                                                                               \
  } while (false)
#define QUORATE_EXPECT_OK(expression)                                   \
  do {                                                                  \
    const absl::Status expect_ok_status = (expression);                 \
    QUORATE_EXPECT(expect_ok_status.ok(), expect_ok_status.ToString()); \
  } while (false)

namespace quorate::testing {

// Waits for the result of one call.
template <typename Result>
class Waiter {
 public:
  auto Done() {
    return [state = state_](Result result) {
      std::lock_guard<std::mutex> lock(state->mutex);
      state->result = std::move(result);
    };
  }
  bool done() {
    std::lock_guard<std::mutex> lock(state_->mutex);
    return state_->result.has_value();
  }
  Result result() {
    std::lock_guard<std::mutex> lock(state_->mutex);
    return state_->result.value_or(absl::DeadlineExceededError("the callback was never called"));
  }

 private:
  // Shared with the callback, which a faulty adapter runs after the case has given up.
  struct State {
    std::mutex mutex;
    std::optional<Result> result;  // guarded by mutex
  };
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

// Makes a call into an adapter on behalf of one of its callbacks. A direct call would hang the suite if the adapter
// held a lock around the callback. The destructor waits for the call.
class SecondThread {
 public:
  // Whether `call` returned within `patience`.
  bool Finishes(Task call, std::chrono::milliseconds patience = std::chrono::seconds(5)) {
    std::promise<void> returned;
    const std::future<void> future = returned.get_future();
    thread_->Post([call = std::move(call), returned = std::move(returned)]() mutable {
      std::move(call)();
      returned.set_value();
    });
    return future.wait_for(patience) == std::future_status::ready;
  }
  void Join() { thread_.reset(); }

 private:
  std::unique_ptr<Executor> thread_ = ThreadExecutorFactory()->MakeSerial("quorate-check");
};

// For all three kinds of store. `open` opens one.
template <typename Fixture, typename Open>
absl::Status CheckOwnerStays(Fixture& fixture, Open open) {
  // A node that refuses a store destroys it unopened.
  const std::optional<StoreOwner> owner = fixture.Make()->owner();
  for (int life = 0; life < 2; ++life) {
    const auto store = fixture.Make();
    const std::optional<StoreOwner> unopened = store->owner();
    QUORATE_EXPECT(unopened == owner || !fixture.survives_restart(), "the owner changed with a restart");
    QUORATE_EXPECT_OK(open(*store));
    QUORATE_EXPECT(store->owner() == unopened, "a node asks for the owner before it opens the store");
  }
  if (!owner.has_value() && fixture.survives_restart()) {
    return MissingFeature("owner", "a node doesn't notice that it was given another node's store");
  }
  return absl::OkStatus();
}

// For the log and the election state. `call` gets a callback, and makes a call with it that succeeds. The first
// callback makes the second call through another thread, and the second callback makes the third call itself.
template <typename Fixture, typename Store, typename Call>
absl::Status CheckCallbacksMayCall(Fixture& fixture, std::unique_ptr<Store> owned, Call call) {
  Store& store = *owned;
  std::recursive_mutex one_caller;
  bool closing = false;  // guarded by one_caller
  Waiter<absl::Status> unblocked, last;
  SecondThread second;
  const auto call_directly = [&](const absl::Status&) {
    const std::lock_guard<std::recursive_mutex> lock(one_caller);
    if (!closing) call(store, last.Done());
  };
  {
    const std::lock_guard<std::recursive_mutex> lock(one_caller);
    call(store, [&](const absl::Status&) {
      const std::lock_guard<std::recursive_mutex> inner(one_caller);
      closing = closing || !second.Finishes([&] { call(store, call_directly); });
      unblocked.Done()(closing ? absl::InternalError("the store holds a lock while a callback runs")
                               : absl::OkStatus());
    });
  }
  fixture.RunUntil([&] { return unblocked.done(); });
  if (unblocked.result().ok()) fixture.RunUntil([&] { return last.done(); });
  {
    const std::lock_guard<std::recursive_mutex> lock(one_caller);
    closing = true;
  }
  second.Join();
  owned.reset();
  QUORATE_EXPECT_OK(unblocked.result());
  return last.result();
}

}  // namespace quorate::testing

#endif  // QUORATE_TESTING_CONFORMANCE_SUPPORT_H_
