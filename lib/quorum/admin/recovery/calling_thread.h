// File: quorum/admin/recovery/calling_thread.h
//
// Executors without threads, for tools that work on a stopped replica. Tasks run while the caller waits for a result,
// so the order of file operations is the same in every run. Timers never fire.
//
// Not thread-safe. The factory must outlive its executors.
#ifndef QUORATE_QUORUM_ADMIN_RECOVERY_CALLING_THREAD_H_
#define QUORATE_QUORUM_ADMIN_RECOVERY_CALLING_THREAD_H_

#include <deque>
#include <memory>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "quorate/environment.h"

namespace quorate::quorum {

class CallingThread final : public ExecutorFactory {
 public:
  std::unique_ptr<Executor> MakeSerial(absl::string_view /*name*/) override { return std::make_unique<Serial>(this); }

  // Passes a callback to `call`, runs the tasks, and returns the callback's argument: a Status or a StatusOr.
  template <typename Result, typename Call>
  Result Await(Call call) {
    const auto result = std::make_shared<std::optional<Result>>();
    call([result](Result given) { *result = std::move(given); });
    RunTasks();
    if (!result->has_value()) return absl::InternalError("a storage call didn't complete");
    return std::move(**result);
  }

 private:
  class Serial final : public Executor {
   public:
    explicit Serial(CallingThread* owner) : owner_(owner) {}
    ~Serial() override { owner_->RunTasks(); }
    void Post(Task task) override { owner_->tasks_.push_back(std::move(task)); }
    TimerId PostAt(Instant /*when*/, Task /*task*/) override { return ++last_timer_; }
    bool Cancel(TimerId id) override { return id != kNoTimer; }

   private:
    CallingThread* const owner_;
    TimerId last_timer_ = kNoTimer;
  };

  void RunTasks() {
    while (!tasks_.empty()) {
      Task task = std::move(tasks_.front());
      tasks_.pop_front();
      std::move(task)();
    }
  }

  std::deque<Task> tasks_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_RECOVERY_CALLING_THREAD_H_
