// File: broker/client/pending_calls.h
//
// Tracks a consumer's unfinished asynchronous calls, such as Read and Commit, and limits their number. Each call
// completes exactly once: with its result, at its timeout, or when the consumer is closed. The callbacks run on the
// thread that the node uses for application code.
//
// Thread-safe.
#ifndef QUORATE_BROKER_CLIENT_PENDING_CALLS_H_
#define QUORATE_BROKER_CLIENT_PENDING_CALLS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "base/mutex.h"
#include "broker/client/callback_queue.h"
#include "broker/client/local_node.h"
#include "quorate/status.h"

namespace quorate::client {

class PendingCalls : public std::enable_shared_from_this<PendingCalls> {
 public:
  using OnFailure = absl::AnyInvocable<void(absl::Status) &&>;

  explicit PendingCalls(std::shared_ptr<LocalNode> node)
      : node_(std::move(node)), callbacks_(std::make_shared<CallbackQueue<Task>>(node_)) {}

  // Registers a call, and returns its id. Returns 0 if the call is refused; `fail` then gets the reason.
  // `if_closed` is the outcome that `fail` gets if Close ends the call.
  uint64_t Add(absl::Duration timeout, OnFailure fail, Outcome if_closed = Outcome::kNotApplied);
  // Runs `callback` to give the application the result. Does nothing if call `id` has already completed.
  void Complete(uint64_t id, Task callback);
  // Runs `callback`, which reports an error to the application. Use this method to refuse a call that wasn't registered
  // with Add, for example because its arguments are invalid.
  void Refuse(Task callback) { callbacks_->Add(std::move(callback)); }
  [[nodiscard]] bool IsPending(uint64_t id);
  // Fails all current and later calls.
  void Close(const absl::Status& cause);
  // Runs the remaining callbacks. Call Close first. No callback runs after Drain returns.
  void Drain() { callbacks_->Drain(); }

 private:
  struct Call {
    OnFailure fail;
    Instant deadline;  // the call fails at this time; normally, only a hanging disk delays a call that long
    Outcome if_closed = Outcome::kNotApplied;
  };

  void WatchLocked(Instant deadline) QUORATE_REQUIRES(mutex_);
  void ExpireLateCalls(Instant watched);

  const std::shared_ptr<LocalNode> node_;
  const std::shared_ptr<CallbackQueue<Task>> callbacks_;

  Mutex mutex_;
  absl::Status closed_ QUORATE_GUARDED_BY(mutex_);  // OK until the consumer is closed
  std::map<uint64_t, Call> calls_ QUORATE_GUARDED_BY(mutex_);
  uint64_t last_id_ QUORATE_GUARDED_BY(mutex_) = 0;
  Instant watched_ QUORATE_GUARDED_BY(mutex_) = Instant::Infinite();  // the deadline for which a timer is set
};

}  // namespace quorate::client

#endif  // QUORATE_BROKER_CLIENT_PENDING_CALLS_H_
