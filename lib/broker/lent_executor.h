// File: broker/lent_executor.h
//
// An executor that stays usable after its owner has ended it. A Partition can outlive the node's replicas, because a
// pending callback from the journal (the storage layer) keeps it alive, and an application can keep a Shard. Once End
// has been called, Post runs each task at once on the caller's thread, and timers never fire.
//
// Thread-safe.
#ifndef QUORATE_BROKER_LENT_EXECUTOR_H_
#define QUORATE_BROKER_LENT_EXECUTOR_H_

#include <memory>
#include <utility>

#include "base/mutex.h"
#include "quorate/environment.h"

namespace quorate::broker {

class LentExecutor final : public Executor {
 public:
  explicit LentExecutor(std::unique_ptr<Executor> executor) : executor_(std::move(executor)) {}

  void Post(Task task) override {
    {
      const MutexLock lock(mutex_);
      if (executor_ != nullptr) return executor_->Post(std::move(task));
    }
    std::move(task)();
  }
  TimerId PostAt(Instant when, Task task) override {
    const MutexLock lock(mutex_);
    return executor_ == nullptr ? kNever : executor_->PostAt(when, std::move(task));
  }
  bool Cancel(TimerId id) override {
    const MutexLock lock(mutex_);
    return executor_ != nullptr && executor_->Cancel(id);
  }

  // Blocks until the posted tasks have run. Don't call it from a posted task.
  void End() {
    std::unique_ptr<Executor> ended;
    {
      const MutexLock lock(mutex_);
      ended = std::move(executor_);
    }
  }

 private:
  static constexpr TimerId kNever = 1;

  Mutex mutex_;
  std::unique_ptr<Executor> executor_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_LENT_EXECUTOR_H_
