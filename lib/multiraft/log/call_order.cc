#include "multiraft/log/call_order.h"

#include <list>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "quorate/status.h"

namespace quorate::multiraft {

class CallOrder::Queue {
 public:
  struct Call {
    Finish finish;
    std::optional<absl::Status> status;  // nullopt: it waits for the disk
    bool blocks = false;
  };
  // A list, because an empty deque costs half a kilobyte, and each of thousands of groups has two queues.
  using Calls = std::list<Call>;

  explicit Queue(Executor* executor) : executor_(executor) {}

  // Returns nullopt once the store is ending.
  std::optional<Calls::iterator> Add(Call call) {
    const MutexLock lock(mutex_);
    calls_.push_back(std::move(call));
    if (executor_ == nullptr) return std::nullopt;
    if (!running_ && calls_.size() == 1 && calls_.front().status.has_value()) HandOver();
    return std::prev(calls_.end());
  }

  void Written(Calls::iterator call, const absl::Status& status) {
    RelockableLock lock(mutex_);
    if (executor_ == nullptr) return;
    call->status = status;
    Run(lock, /*may_block=*/false);
  }

  void Detach() {
    const MutexLock lock(mutex_);
    executor_ = nullptr;
    while (running_) idle_.Wait(mutex_);
  }

  // A callback may make further calls, which fail too.
  void FailAll() {
    RelockableLock lock(mutex_);
    while (!calls_.empty()) {
      Finish finish = std::move(calls_.front().finish);
      calls_.pop_front();
      lock.Unlock();
      std::exchange(finish, nullptr)(MakeError(Reason::kShuttingDown, Outcome::kUnknown, "the store is being closed"));
      lock.Lock();
    }
  }

 private:
  void HandOver() QUORATE_REQUIRES(mutex_) {
    executor_->Post([this] {
      RelockableLock lock(mutex_);
      Run(lock, /*may_block=*/true);
    });
  }

  void Run(RelockableLock& lock, bool may_block) QUORATE_THREAD_ANNOTATION(no_thread_safety_analysis) {
    if (std::exchange(running_, true)) return;
    while (executor_ != nullptr && !calls_.empty() && calls_.front().status.has_value()) {
      if (calls_.front().blocks && !std::exchange(may_block, false)) {  // one read per turn lets other stores read too
        HandOver();
        break;
      }
      Call call = std::move(calls_.front());
      calls_.pop_front();
      lock.Unlock();
      std::exchange(call.finish, nullptr)(*call.status);
      lock.Lock();
    }
    running_ = false;
    if (executor_ == nullptr) idle_.NotifyAll();
  }

  Mutex mutex_;
  CondVar idle_;
  Executor* executor_ QUORATE_GUARDED_BY(mutex_);  // null once the store is ending
  Calls calls_ QUORATE_GUARDED_BY(mutex_);
  bool running_ QUORATE_GUARDED_BY(mutex_) = false;
};

CallOrder::CallOrder(ExecutorFactory* executors)
    : executor_(executors->MakeSerial("quorate-read")), queue_(std::make_shared<Queue>(executor_.get())) {}

CallOrder::~CallOrder() {
  queue_->Detach();
  executor_.reset();
  queue_->FailAll();
}

void CallOrder::AfterWrite(SharedLog::Change& change, Finish finish) {
  if (!change.status().ok()) return InTurn(change, std::move(finish));
  if (const auto call = queue_->Add({std::move(finish), std::nullopt})) {
    change.WhenDurable([queue = queue_, call = *call](const absl::Status& status) { queue->Written(call, status); });
  }
}

void CallOrder::InTurn(const SharedLog::Change& change, Finish finish) {
  queue_->Add({std::move(finish), change.status(), /*blocks=*/true});
}

}  // namespace quorate::multiraft
