// Serial executors on one ManualExecutor, which count how often they would have woken a thread.
#ifndef QUORATE_BENCH_MICRO_WAKE_COUNTERS_H_
#define QUORATE_BENCH_MICRO_WAKE_COUNTERS_H_

#include <cstdint>
#include <memory>
#include <utility>

#include "absl/strings/string_view.h"
#include "quorate/environment.h"
#include "quorate/testing/manual_executor.h"

namespace quorate::bench {

// Counts the wake-ups of the thread that it stands for: one for each timer, and one for each task that finds it idle.
class WakeCounter final : public Executor {
 public:
  // With `is_network`, each task is a message, which wakes the thread that reads it.
  WakeCounter(std::unique_ptr<Executor> thread, int64_t* count, bool is_network = false)
      : count_(count), is_network_(is_network), thread_(std::move(thread)) {}

  void Post(Task task) override {
    inner_->Post(std::move(task));
    if (is_awake_) return;
    ++*count_;
    is_awake_ = !is_network_;
    if (is_awake_) inner_->Post([this] { is_awake_ = false; });
  }
  TimerId PostAt(Instant when, Task task) override {
    ++*count_;
    return inner_->PostAt(when, std::move(task));
  }
  bool Cancel(TimerId id) override { return inner_->Cancel(id); }

 private:
  int64_t* const count_;
  const bool is_network_;
  bool is_awake_ = false;
  const std::unique_ptr<Executor> thread_;
  Executor* const inner_ = thread_.get();  // the last tasks still post while `thread_` is destroyed
};

class WakeCounters final : public ExecutorFactory {
 public:
  explicit WakeCounters(testing::ManualExecutor* executor) : threads_(executor) {}
  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override {
    return std::make_unique<WakeCounter>(threads_.MakeSerial(name), &count_, /*is_network=*/name == "network");
  }
  [[nodiscard]] int64_t count() const { return count_; }

 private:
  testing::ManualExecutorFactory threads_;
  int64_t count_ = 0;
};

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_MICRO_WAKE_COUNTERS_H_
