#include "cluster/data_plane/plane_threads.h"

#include <algorithm>
#include <utility>

#include "base/threads.h"

namespace quorate::shards {
namespace {

constexpr absl::string_view kPlaneThreadName = "quorate-plane";
constexpr absl::Duration kSlowPlaneCall = absl::Milliseconds(5);

}  // namespace

PlaneThreads::PlaneThreads(ExecutorFactory* executors, Clock* clock, Executor* timers, int threads_max)
    : executors_(executors), clock_(clock), timers_(timers), threads_max_(static_cast<size_t>(threads_max)) {
  threads_.push_back({executors_->MakeSerial(kPlaneThreadName)});
}

void PlaneThreads::Post(const PlaneCall& call, Task task) {
  {
    const MutexLock lock(mutex_);
    const auto [lane, is_new] = lanes_.try_emplace(threads_max_ == 1 ? PartitionId() : call.id);
    lane->second.push_back({call, std::move(task)});
    if (!is_new) return;
    waiting_.push_back(lane->first);
    if (!has_ended_) return WakeThread();
    if (std::ranges::any_of(threads_, &Thread::is_busy)) return;
    threads_.front().is_busy = true;
  }
  Run(0);
}

void PlaneThreads::WakeThread() {
  const auto idle = std::ranges::find(threads_, false, &Thread::is_busy);
  if (idle == threads_.end()) return WatchWaitingLanes();
  idle->is_busy = true;
  idle->executor->Post([this, thread = static_cast<size_t>(idle - threads_.begin())] { Run(thread); });
}

void PlaneThreads::WatchWaitingLanes() {
  if (waiting_.empty() || threads_.size() >= threads_max_ || std::exchange(has_timer_, true)) return;
  timers_->PostAt(clock_->Now() + kSlowPlaneCall, [this] { AddThreads(); });
}

// Quick calls add no thread, however many there are: they would only compete for the processors.
void PlaneThreads::AddThreads() {
  const MutexLock lock(mutex_);
  has_timer_ = false;
  if (has_ended_) return;
  const auto slow = std::ranges::count_if(threads_, [now = clock_->Now()](const Thread& thread) {
    return thread.call.has_value() && now - thread.began >= kSlowPlaneCall;
  });
  const size_t wanted = std::min(threads_max_, threads_.size() + std::min(static_cast<size_t>(slow), waiting_.size()));
  while (threads_.size() < wanted) {
    auto executor = TryStartLoop(executors_, kPlaneThreadName, [this, thread = threads_.size()] { Run(thread); });
    was_refused_ = !executor.ok();
    if (was_refused_) break;
    threads_.push_back({.executor = *std::move(executor), .is_busy = true});
  }
  WatchWaitingLanes();
}

void PlaneThreads::Run(size_t thread) {
  RelockableLock lock(mutex_);
  while (!waiting_.empty()) {
    const auto lane = lanes_.find(waiting_.front());
    waiting_.pop_front();
    Queued next = std::move(lane->second.front());
    lane->second.pop_front();
    threads_[thread].call = next.call;
    threads_[thread].began = clock_->Now();
    lock.Unlock();
    std::exchange(next.task, nullptr)();
    lock.Lock();
    if (lane->second.empty()) {
      lanes_.erase(lane);
    } else {
      waiting_.push_back(lane->first);
    }
  }
  threads_[thread].call.reset();
  threads_[thread].is_busy = false;
  if (lanes_.empty()) idle_.NotifyAll();
}

bool PlaneThreads::AwaitIdle() {
  AddThreads();
  const MutexLock lock(mutex_);
  if (!lanes_.empty()) idle_.WaitFor(mutex_, kSlowPlaneCall);
  return lanes_.empty();
}

PlaneThreads::Overdue PlaneThreads::FindOverdue(absl::Duration limit, bool is_stopping) const {
  Overdue overdue;
  const MutexLock lock(mutex_);
  const Instant now = clock_->Now();
  for (const Thread& thread : threads_) {
    if (thread.call.has_value() &&
        now - thread.began > limit + (is_stopping ? absl::ZeroDuration() : thread.call->extra_time))
      overdue.calls.push_back(*thread.call);
  }
  overdue.take_all_threads = overdue.calls.size() == (was_refused_ ? threads_.size() : threads_max_);
  return overdue;
}

void PlaneThreads::End() {
  std::vector<std::unique_ptr<Executor>> ended;  // is destroyed after the lock
  const MutexLock lock(mutex_);
  has_ended_ = true;
  ended.reserve(threads_.size());
  for (Thread& thread : threads_) ended.push_back(std::move(thread.executor));
}

}  // namespace quorate::shards
