#include "quorum/context/inline_executor.h"

#include <deque>
#include <utility>

#include "base/mutex.h"

namespace quorate::quorum {

class InlineExecutor::Queue : public std::enable_shared_from_this<Queue> {
 public:
  explicit Queue(Executor* thread) : thread_(thread) {}

  void Add(Task task, bool blocks) {
    {
      const MutexLock lock(mutex_);
      tasks_.push_back({std::move(task), blocks});
      if (running_) return;
      if (blocks || !SendScope::IsOpen()) return HandOver();
    }
    SendScope::Defer([self = shared_from_this()] { self->Run(/*on_thread=*/false); });
  }

  // From now on only Finish and the tasks that the thread already has run anything.
  void Detach() {
    const MutexLock lock(mutex_);
    thread_ = nullptr;
    while (running_) idle_.Wait(mutex_);
  }
  void Finish() { Run(/*on_thread=*/true); }

 private:
  struct Entry {
    Task task;
    bool blocks = false;
  };
  // A borrowed thread has other work, and callbacks that answer each other would keep it for ever.
  static constexpr int kBorrowedTasksMax = 16;

  void HandOver() QUORATE_REQUIRES(mutex_) {
    if (thread_ == nullptr || std::exchange(handed_over_, true)) return;
    thread_->Post([this] { Run(/*on_thread=*/true); });
  }

  void Run(bool on_thread) {
    RelockableLock lock(mutex_);
    if (on_thread) handed_over_ = false;
    if (running_ || (!on_thread && thread_ == nullptr)) return;
    running_ = true;
    for (int count = 0; !tasks_.empty(); ++count) {
      if (!on_thread && (tasks_.front().blocks || count == kBorrowedTasksMax)) break;
      Task task = std::move(tasks_.front().task);
      tasks_.pop_front();
      lock.Unlock();
      std::exchange(task, nullptr)();
      lock.Lock();
    }
    running_ = false;
    if (!tasks_.empty()) HandOver();
    if (thread_ == nullptr) idle_.NotifyAll();
  }

  Mutex mutex_;
  CondVar idle_;
  Executor* thread_ QUORATE_GUARDED_BY(mutex_);
  std::deque<Entry> tasks_ QUORATE_GUARDED_BY(mutex_);
  bool running_ QUORATE_GUARDED_BY(mutex_) = false;
  bool handed_over_ QUORATE_GUARDED_BY(mutex_) = false;
};

InlineExecutor::InlineExecutor(std::unique_ptr<Executor> thread)
    : thread_(std::move(thread)), queue_(std::make_shared<Queue>(thread_.get())) {}

InlineExecutor::~InlineExecutor() {
  queue_->Detach();
  thread_->Post([queue = queue_.get()] { queue->Finish(); });
  thread_.reset();
}

void InlineExecutor::Post(Task task) { queue_->Add(std::move(task), /*blocks=*/false); }

void InlineExecutor::PostToThread(Task task) { queue_->Add(std::move(task), /*blocks=*/true); }

Executor::TimerId InlineExecutor::PostAt(Instant when, Task task) {
  return thread_->PostAt(when, [this, task = std::move(task)]() mutable { PostToThread(std::move(task)); });
}

}  // namespace quorate::quorum
