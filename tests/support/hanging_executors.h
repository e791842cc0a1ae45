// Executors for tests of a hung disk or thread.
#ifndef QUORATE_TESTS_SUPPORT_HANGING_EXECUTORS_H_
#define QUORATE_TESTS_SUPPORT_HANGING_EXECUTORS_H_

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorate/environment.h"
#include "quorate/testing/manual_executor.h"

namespace quorate::testing {

// Holds back the tasks of the executor called `name` while `hangs` is set.
class HangingExecutors final : public ExecutorFactory {
 public:
  HangingExecutors(ManualExecutor* executor, std::string name) : inner_(executor), name_(std::move(name)) {}
  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override {
    if (name != name_) return inner_.MakeSerial(name);
    return std::make_unique<Hanging>(this, inner_.MakeSerial(name));
  }
  void Resume() {
    hangs = false;
    for (auto& [executor, task] : std::exchange(held_, {})) executor->Post(std::move(task));
  }

  bool hangs = false;

 private:
  struct Hanging final : Executor {
    Hanging(HangingExecutors* of, std::unique_ptr<Executor> wrapped) : factory(of), inner(std::move(wrapped)) {}
    void Post(Task task) override {
      if (!factory->hangs) return inner->Post(std::move(task));
      factory->held_.emplace_back(inner.get(), std::move(task));
    }
    TimerId PostAt(Instant when, Task task) override { return inner->PostAt(when, std::move(task)); }
    bool Cancel(TimerId id) override { return inner->Cancel(id); }

    HangingExecutors* factory;
    std::unique_ptr<Executor> inner;
  };

  ManualExecutorFactory inner_;
  const std::string name_;
  std::vector<std::pair<Executor*, Task>> held_;
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_SUPPORT_HANGING_EXECUTORS_H_
