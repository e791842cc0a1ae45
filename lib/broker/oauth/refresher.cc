#include "broker/oauth/refresher.h"

#include <algorithm>
#include <utility>

#include "base/threads.h"
#include "net/monotonic.h"

namespace quorate::oauth {
namespace {

// Anyone who reaches a listener can cause a request, with a token that names an unknown key.
constexpr absl::Duration kRequestedPauseMin = absl::Seconds(1);

}  // namespace

absl::Status Refresher::Start(Job job) {
  const MutexLock lock(mutex_);
  absl::StatusOr<std::unique_ptr<Executor>> thread =
      TryStartLoop(nullptr, "quorate-oauth", [this, job = std::move(job)] { Run(job); });
  if (!thread.ok()) return thread.status();
  thread_ = *std::move(thread);
  return absl::OkStatus();
}

void Refresher::Stop() {
  std::unique_ptr<Executor> thread;  // its destructor waits for Run
  {
    const MutexLock lock(mutex_);
    thread.swap(thread_);
    changed_.NotifyAll();
  }
  client_.Cancel();
}

Refresher::Ticket Refresher::Request() {
  const MutexLock lock(mutex_);
  if (std::exchange(requested_, begun_ + 1) <= begun_) changed_.NotifyAll();
  return requested_;
}

bool Refresher::IsPending(Ticket ticket) {
  const MutexLock lock(mutex_);
  return thread_ != nullptr && ended_ < ticket;
}

void Refresher::Run(const Job& job) {
  RelockableLock lock(mutex_);
  Instant due = net::MonotonicNow();
  Instant due_on_request = due;
  while (thread_ != nullptr) {
    const bool is_requested = requested_ > begun_;
    const absl::Duration left = (is_requested ? std::min(due, due_on_request) : due) - net::MonotonicNow();
    if (left > absl::ZeroDuration()) {
      changed_.WaitFor(mutex_, left);
      continue;
    }
    ++begun_;
    lock.Unlock();
    const absl::StatusOr<absl::Duration> next = job();
    if (next.ok()) backoff_.Reset();
    const Instant now = net::MonotonicNow();
    due = now + (next.ok() ? *next : backoff_.Next());
    if (is_requested) due_on_request = now + kRequestedPauseMin;
    lock.Lock();
    ++ended_;
  }
}

}  // namespace quorate::oauth
