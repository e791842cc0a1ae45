// Serial executors that delay each task by a random time, to simulate a disk's latency.
#ifndef QUORATE_TESTS_BROKER_SLOW_EXECUTORS_H_
#define QUORATE_TESTS_BROKER_SLOW_EXECUTORS_H_

#include <algorithm>
#include <deque>
#include <memory>
#include <utility>

#include "absl/strings/string_view.h"
#include "broker/cluster_stage.h"

namespace quorate::broker {

class SlowExecutors final : public ExecutorFactory {
 public:
  explicit SlowExecutors(ClusterStage& stage) : stage_(stage), inner_(&stage.executor) {}
  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override {
    return std::make_unique<Slow>(stage_, inner_.MakeSerial(name));
  }

 private:
  class Slow final : public Executor {
   public:
    Slow(ClusterStage& stage, std::unique_ptr<Executor> inner) : stage_(stage), inner_(std::move(inner)) {}
    // Runs all queued tasks, including any tasks that are posted meanwhile.
    ~Slow() override {
      while (!tasks_.empty()) RunNext();
    }

    void Post(Task task) override {
      free_at_ = std::max(free_at_, stage_.clock.Now()) + stage_.Below(stage_.options.disk_max);
      tasks_.push_back(std::move(task));
      inner_->PostAt(free_at_, [this] { RunNext(); });
    }
    TimerId PostAt(Instant when, Task task) override { return inner_->PostAt(when, std::move(task)); }
    bool Cancel(TimerId id) override { return inner_->Cancel(id); }

   private:
    void RunNext() {
      Task next = std::move(tasks_.front());
      tasks_.pop_front();
      std::move(next)();
    }

    ClusterStage& stage_;
    std::deque<Task> tasks_;
    Instant free_at_;
    std::unique_ptr<Executor> inner_;
  };

  ClusterStage& stage_;
  testing::ManualExecutorFactory inner_;
};

}  // namespace quorate::broker

#endif  // QUORATE_TESTS_BROKER_SLOW_EXECUTORS_H_
