// File: broker/client/callback_queue.h
//
// A queue of application callbacks that are ready to run. The callbacks run one at a time, on the node's thread for
// application code.
//
// The destructor of a producer or consumer calls Drain, which runs all queued callbacks immediately. No callback can
// therefore run after the producer or consumer is gone.
//
//   struct Callback { void operator()() &&; };   // movable; runs the application's function
//   auto callbacks = std::make_shared<CallbackQueue<Callback>>(node);
//   callbacks->Add(std::move(callback));
//   callbacks->Drain();                          // no callback runs after this
//
// Thread-safe.
#ifndef QUORATE_BROKER_CLIENT_CALLBACK_QUEUE_H_
#define QUORATE_BROKER_CLIENT_CALLBACK_QUEUE_H_

#include <atomic>
#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <tuple>
#include <utility>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "base/mutex.h"
#include "broker/client/local_node.h"
#include "quorum/state/application_code.h"

namespace quorate::client {

template <typename Callback>
class CallbackQueue : public std::enable_shared_from_this<CallbackQueue<Callback>> {
 public:
  explicit CallbackQueue(std::shared_ptr<LocalNode> node) : node_(std::move(node)) {}

  // Queues a callback. Queued callbacks run in order, once Schedule is called.
  void Push(Callback callback) {
    const MutexLock lock(mutex_);
    due_.push_back(std::move(callback));
  }
  // Queues `make(0)` to `make(count - 1)`, and takes the lock only once.
  template <typename Make>
  void PushAll(size_t count, Make make) {
    const MutexLock lock(mutex_);
    for (size_t i = 0; i < count; ++i) due_.push_back(make(i));
  }
  // Arranges for the queued callbacks to run. If the node has stopped, they run inside this call. The caller must
  // therefore hold no lock.
  void Schedule() {
    {
      const MutexLock lock(mutex_);
      if (due_.empty() || std::exchange(scheduled_, true)) return;
    }
    Post();
  }
  // For the application's own calls. A stopped node refuses them at once, so a loop of them could keep the thread that
  // runs the callbacks, and with it the node's shutdown, from ever ending. Such a caller lets that thread finish. The
  // wait is bounded, because the caller may hold a lock that a callback needs.
  void Add(Callback callback) {
    if (has_outlived_node_ && !RunsHere() && node_->MayBlock())
      std::ignore = application_.AwaitOthers(absl::Seconds(1));
    Push(std::move(callback));
    Schedule();
  }

  // Runs the remaining callbacks on this thread. If another thread is running callbacks already, waits until that
  // thread has run them all.
  void Drain() {
    {
      const MutexLock lock(mutex_);
      is_draining_ = true;
    }
    Run();
    while (!application_.AwaitOthers(absl::Hours(1))) {
    }
  }

  // Whether the calling thread is inside one of the callbacks.
  [[nodiscard]] bool RunsHere() const { return application_.RunsHere(); }

 private:
  static constexpr size_t kCallbacksPerTurn = 1024;

  void Post() {
    node_->CallApplication([self = this->shared_from_this()] { self->Run(); });
  }

  void Run() {
    bool has_yielded = false;
    const auto name = [] { return std::string("a producer or consumer callback"); };
    const absl::Status status = application_.Run(name, [&] {
      absl::Status failed;
      // A callback that destroys its producer or consumer calls Run again, on the same thread.
      const bool is_nested = IsRunner();
      for (size_t count = 1; !has_yielded; has_yielded = count++ % kCallbacksPerTurn == 0 && Yield()) {
        std::optional<Callback> callback = Next(is_nested);
        if (!callback.has_value()) break;
        // Catch each callback's exception separately, so that the remaining callbacks still run.
        failed.Update(quorum::Guarded("", [&] {
          std::move (*callback)();
          return absl::OkStatus();
        }));
      }
      return failed;
    });
    if (!status.ok()) node_->ReportException(status);
    if (has_yielded) Post();
  }

  // Ends this thread's turn, so that a queue that never empties doesn't starve the node's other callbacks.
  bool Yield() {
    if (!node_->Now().has_value()) has_outlived_node_ = true;
    const MutexLock lock(mutex_);
    if (has_outlived_node_ || is_draining_) return false;
    runner_.reset();
    return true;
  }

  bool IsRunner() {
    const MutexLock lock(mutex_);
    return runner_ == std::this_thread::get_id();
  }

  // Returns nullopt if the queue is empty, or if another thread is running the callbacks.
  std::optional<Callback> Next(bool is_nested) {
    const MutexLock lock(mutex_);
    if (runner_.value_or(std::this_thread::get_id()) != std::this_thread::get_id()) return std::nullopt;
    if (due_.empty()) {
      scheduled_ = false;
      if (!is_nested) runner_.reset();
      return std::nullopt;
    }
    runner_ = std::this_thread::get_id();
    std::optional<Callback> next(std::move(due_.front()));
    due_.pop_front();
    return next;
  }

  const std::shared_ptr<LocalNode> node_;
  quorum::HostCode application_;
  std::atomic<bool> has_outlived_node_{false};  // a whole turn has ended after the node's stop
  Mutex mutex_;
  std::deque<Callback> due_ QUORATE_GUARDED_BY(mutex_);
  bool is_draining_ QUORATE_GUARDED_BY(mutex_) = false;
  bool scheduled_ QUORATE_GUARDED_BY(mutex_) = false;
  std::optional<std::thread::id> runner_ QUORATE_GUARDED_BY(mutex_);  // the thread that is emptying the queue
};

}  // namespace quorate::client

#endif  // QUORATE_BROKER_CLIENT_CALLBACK_QUEUE_H_
