// File: base/stoppable_executor.h
//
// An executor that can be stopped while others still post to it. A host's groups may outlive the host's own work, a
// pending callback of the journal keeps a Partition alive, and an application can keep a Shard.
//
// After Stop, timers never fire, and LateTasks says what Post does.
//
// Thread-safe.
#ifndef QUORATE_BASE_STOPPABLE_EXECUTOR_H_
#define QUORATE_BASE_STOPPABLE_EXECUTOR_H_

#include <cstdint>
#include <memory>
#include <utility>

#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "quorate/environment.h"

namespace quorate {

class StoppableExecutor final : public Executor {
 public:
  enum class LateTasks : uint8_t { kDrop, kRunOnCaller };

  StoppableExecutor(std::unique_ptr<Executor> executor, LateTasks late) : late_(late), executor_(std::move(executor)) {}
  StoppableExecutor(ExecutorFactory* executors, absl::string_view name, LateTasks late = LateTasks::kDrop)
      : StoppableExecutor(executors->MakeSerial(name), late) {}
  ~StoppableExecutor() override { Stop(); }

  // Returns false, and leaves `task` alone, after Stop.
  bool TryPost(Task& task) {
    const MutexLock lock(mutex_);
    if (executor_ != nullptr) executor_->Post(std::move(task));
    return executor_ != nullptr;
  }
  void Post(Task task) override {
    if (!TryPost(task) && late_ == LateTasks::kRunOnCaller) std::move(task)();
  }
  TimerId PostAt(Instant when, Task task) override {
    const MutexLock lock(mutex_);
    return executor_ == nullptr ? ~kNoTimer : executor_->PostAt(when, std::move(task));
  }
  bool Cancel(TimerId id) override {
    const MutexLock lock(mutex_);
    return executor_ != nullptr && executor_->Cancel(id);
  }

  // Blocks until the posted tasks have run. Don't call it from one of them.
  void Stop() {
    std::unique_ptr<Executor> executor;  // ends after the lock, because its last tasks may post
    const MutexLock lock(mutex_);
    executor = std::move(executor_);
  }

 private:
  const LateTasks late_;
  Mutex mutex_;
  std::unique_ptr<Executor> executor_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate

#endif  // QUORATE_BASE_STOPPABLE_EXECUTOR_H_
