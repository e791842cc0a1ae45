// File: broker/lent_executor.h
//
// An executor for objects that may outlive its owner, such as a PartitionHost that the journal holds until its callback
// has run. After End nothing runs in the background: posted tasks run at once, and timers never.
//
// Thread-safe.
#ifndef QUORATE_BROKER_LENT_EXECUTOR_H_
#define QUORATE_BROKER_LENT_EXECUTOR_H_

#include <memory>
#include <mutex>
#include <utility>

#include "quorate/environment.h"

namespace quorate::broker {

class LentExecutor final : public Executor {
 public:
  explicit LentExecutor(std::unique_ptr<Executor> executor) : executor_(std::move(executor)) {}

  void Post(Task task) override {
    {
      std::lock_guard<std::mutex> lock(mutex_);
      if (executor_ != nullptr) return executor_->Post(std::move(task));
    }
    std::move(task)();
  }
  TimerId PostAt(Instant when, Task task) override {
    std::lock_guard<std::mutex> lock(mutex_);
    return executor_ == nullptr ? kNever : executor_->PostAt(when, std::move(task));
  }
  bool Cancel(TimerId id) override {
    std::lock_guard<std::mutex> lock(mutex_);
    return executor_ != nullptr && executor_->Cancel(id);
  }

  // Returns when the posted tasks have run. Don't call it from one of them.
  void End() {
    std::unique_ptr<Executor> ended;
    {
      std::lock_guard<std::mutex> lock(mutex_);
      ended = std::move(executor_);
    }
  }

 private:
  static constexpr TimerId kNever = 1;

  std::mutex mutex_;
  std::unique_ptr<Executor> executor_;  // guarded by mutex_
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_LENT_EXECUTOR_H_
