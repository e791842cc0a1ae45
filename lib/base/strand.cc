#include "base/strand.h"

#include <utility>

#include "base/invariant.h"

namespace quorate {

void Strand::Run(Task task) {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    queue_.push_back(std::move(task));
    if (running_) return;
    running_ = true;
  }
  Drain(nullptr);
}

bool Strand::BeginIfIdle() {
  std::lock_guard<std::mutex> lock(mutex_);
  return !std::exchange(running_, true);
}

// The strand counts as handed over meanwhile, so that RunAndWait can take it over, also from within `submit`.
void Strand::RunTogether(absl::FunctionRef<void()> submit) {
  bool holds = false;
  {
    std::lock_guard<std::mutex> lock(mutex_);
    holds = !std::exchange(running_, true);
    parked_ |= holds;
  }
  submit();
  if (holds) Resume();
}

void Strand::RunTurn(absl::FunctionRef<void()> task) {
  if (on_turn_) on_turn_(true);
  task();
  if (on_turn_) on_turn_(false);
}

void Strand::Drain(const absl::FunctionRef<void()>* first) {
  if (prepare_) prepare_();
  const InvariantScope invariants;  // what breaks in a task, or in the flush, is for the flush to take
  for (int round = 0; round < kRoundsMax; ++round) {
    runner_.store(std::this_thread::get_id(), std::memory_order_relaxed);
    const bool is_alone = first != nullptr;
    skips_flush_ = false;
    if (is_alone) {
      RunTurn(*std::exchange(first, nullptr));
    } else {
      {
        std::lock_guard<std::mutex> lock(mutex_);
        round_.swap(queue_);
      }
      for (Task& task : round_) RunTurn([&] { std::move(task)(); });
      round_.clear();
    }
    if (flush_ && !(is_alone && skips_flush_)) RunTurn([&] { flush_(); });
    runner_.store(std::thread::id(), std::memory_order_relaxed);
    std::lock_guard<std::mutex> lock(mutex_);
    if (queue_.empty()) {
      running_ = false;
      return;
    }
  }
  std::shared_ptr<const void> owner = owner_ ? owner_() : nullptr;
  {
    std::lock_guard<std::mutex> lock(mutex_);
    parked_ = true;
    changed_.notify_all();
  }
  relief_->Post([this, owner = std::move(owner)] { Resume(); });
}

void Strand::Resume() {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    if (!std::exchange(parked_, false)) return;
  }
  Drain(nullptr);
}

void Strand::RunAndWait(absl::AnyInvocable<void()> task) {
  if (RunsHere()) {
    task();
    return;
  }
  bool ran = false;  // guarded by mutex_
  Run([&] {
    task();
    std::lock_guard<std::mutex> lock(mutex_);
    ran = true;
    changed_.notify_all();
  });
  std::unique_lock<std::mutex> lock(mutex_);
  while (true) {
    changed_.wait(lock, [&] { return ran || parked_; });
    if (ran) return;
    lock.unlock();
    Resume();
    lock.lock();
  }
}

}  // namespace quorate
