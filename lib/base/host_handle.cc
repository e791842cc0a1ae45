#include "base/host_handle.h"

#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <system_error>
#include <utility>

#include "base/threads.h"

namespace quorate {
namespace {

// Counts the threads that DestroyElsewhere starts. The instance is static, so its destructor runs at process exit and
// waits for those threads.
class Leftovers {
 public:
  ~Leftovers() {
    std::unique_lock<std::mutex> lock(mutex_);
    // The wait is bounded: application code that never returns must not keep the process from exiting.
    changed_.wait_for(lock, std::chrono::seconds(10), [this] { return count_ == 0; });
  }

  void Run(Task destroy) {
    const std::lock_guard<std::mutex> lock(mutex_);
    // If the thread can't be started, leak the task on purpose; that is why this is a raw pointer. Destroying the
    // task's captures on the current thread could deadlock.
    auto* const task = new Task(std::move(destroy));
    try {
      StartThread("quorate-end", [this, task] {
        std::move (*task)();
        delete task;
        const std::lock_guard<std::mutex> ended(mutex_);
        --count_;
        changed_.notify_all();
      }).detach();
      ++count_;
    } catch (const std::system_error&) {
    }
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  int count_ = 0;  // guarded by mutex_
};

}  // namespace

void DestroyElsewhere(Task destroy) {
  static Leftovers leftovers;
  leftovers.Run(std::move(destroy));
}

}  // namespace quorate
