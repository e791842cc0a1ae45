#include "quorum/flow/shared_window.h"

#include <algorithm>

namespace quorate::quorum {
namespace {

constexpr double kWriteOffSecondsMin = 0.25;
constexpr double kWriteOffFactor = 4;
constexpr absl::Duration kPayDownLife = absl::Seconds(1);
// The hosts stop resting together, each with a pace from while the others rested. Whole windows would renew the lag.
constexpr absl::Duration kShortAfterPayDown = absl::Seconds(4);
// The other hosts' leaders may keep the threads busy, and must not starve this one's.
constexpr double kLeadersShareMin = 0.2;

}  // namespace

SharedWindow::Ticket SharedWindow::Append(Instant now, Workload batch) {
  const MutexLock lock(mutex_);
  WriteOff(now);
  open_ = open_ + batch;
  counted_.push_back({now, batch});
  return {first_number_ + counted_.size() - 1, window_.Append(now, batch)};
}

void SharedWindow::Commit(Window::Step step, Ticket& ticket) {
  const MutexLock lock(mutex_);
  window_.Commit(step.at, step, ticket.trip);
}

void SharedWindow::Finish(Window::Step step, Ticket& ticket) {
  {
    const MutexLock lock(mutex_);
    window_.Finish(step, ticket.trip);
    if (ticket.number >= first_number_)
      open_ = open_ - std::exchange(counted_[ticket.number - first_number_].batch, {});
  }
  on_room_();
}

SharedWindow::Level SharedWindow::Measure(Instant now) {
  const MutexLock lock(mutex_);
  WriteOff(now);
  const Workload limit = window_.Limit(/*is_short=*/PaysDown(now + -kShortAfterPayDown));
  // A window of bytes takes longer than its span only because of the fixed time of a commit. If that counted, only
  // fresh proposals would fit, and a group with an older one in front would lose every turn.
  Cost cost = window_.cost();
  cost.per_byte = std::min(cost.per_byte, window_.Span() / static_cast<double>(limit.bytes));
  return {open_, limit, window_.lasting(), cost};
}

Instant SharedWindow::NoteHeld(Instant now) {
  const MutexLock lock(mutex_);
  if (now - std::exchange(episode_.held_at, now) >= Episode::kCalmAfter) episode_.began = now;
  return episode_.began;
}

void SharedWindow::EngageThrottle(Instant now) {
  pays_until_ns_.store((now + kPayDownLife).nanos(), std::memory_order_relaxed);
}

bool SharedWindow::PaysDown(Instant now) const { return now.nanos() < pays_until_ns_.load(std::memory_order_relaxed); }

void SharedWindow::NoteWork(Instant now, absl::Duration work, bool leads) {
  if (!PaysDown(now)) return;
  work /= apply_threads_;
  const MutexLock lock(mutex_);
  for_all_.Charge(now, work, kThrottledShare);
  if (leads) for_leaders_.Charge(now, work, kLeadersShareMin);
  rests_until_ns_.store(std::min(for_all_.until(), for_leaders_.until()).nanos(), std::memory_order_relaxed);
}

void SharedWindow::WriteOff(Instant now) {
  const auto age_max = static_cast<int64_t>((kWriteOffSecondsMin + kWriteOffFactor * window_.took()) * 1e9);
  for (; !counted_.empty(); counted_.pop_front(), ++first_number_) {
    const Counted& oldest = counted_.front();
    if (oldest.batch.bytes > 0 && now.nanos() - oldest.since.nanos() < age_max) return;
    open_ = open_ - oldest.batch;
  }
  window_.ForgetIfIdle(now);
}

}  // namespace quorate::quorum
