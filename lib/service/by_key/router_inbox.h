// File: service/by_key/router_inbox.h
//
// The way onto a KeyRouter's executor. Replicas and connections may respond after the router has gone.
//
// Thread-safe.
#ifndef QUORATE_SERVICE_BY_KEY_ROUTER_INBOX_H_
#define QUORATE_SERVICE_BY_KEY_ROUTER_INBOX_H_

#include <optional>
#include <utility>

#include "base/mutex.h"
#include "quorate/environment.h"

namespace quorate::service {

inline thread_local bool works_for_router = false;

class RouterInbox {
 public:
  explicit RouterInbox(Executor* executor) : executor_(executor) {}

  template <typename Work>
  void Post(Work work, std::optional<Instant> when = std::nullopt) {
    Task task = [work = std::move(work)]() mutable {
      const bool before = std::exchange(works_for_router, true);
      work();
      works_for_router = before;
    };
    const MutexLock lock(mutex_);
    if (executor_ == nullptr) return;
    if (!when.has_value()) return executor_->Post(std::move(task));
    executor_->PostAt(*when, std::move(task));
  }
  void Close() {
    const MutexLock lock(mutex_);
    executor_ = nullptr;
  }

 private:
  Mutex mutex_;
  Executor* executor_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_BY_KEY_ROUTER_INBOX_H_
