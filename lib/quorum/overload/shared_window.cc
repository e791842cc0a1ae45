#include "quorum/overload/shared_window.h"

namespace quorate::quorum {
namespace {

// Each host also applies what the others append. The addition lets a host with a small part of the work regain its
// share.
constexpr Workload kAddedForHost = {4, 0};
constexpr double kWriteOffSecondsMin = 0.25;
constexpr double kWriteOffFactor = 4;

}  // namespace

SharedWindow::Ticket SharedWindow::Append(Instant now, Workload batch, absl::Duration timeout) {
  const MutexLock lock(mutex_);
  WriteOff(now);
  window_.NoteTimeout(now, timeout);
  open_ = open_ + batch;
  counted_.push_back({now, batch});
  return {first_number_ + counted_.size() - 1, window_.Append(now, batch)};
}

void SharedWindow::Commit(Instant now, Ticket& ticket) {
  const MutexLock lock(mutex_);
  window_.Commit(now, ticket.trip);
}

void SharedWindow::Finish(Instant now, Ticket& ticket) {
  {
    const MutexLock lock(mutex_);
    window_.Finish(now, ticket.trip);
    if (ticket.number >= first_number_)
      open_ = open_ - std::exchange(counted_[ticket.number - first_number_].batch, {});
  }
  on_room_();
}

SharedWindow::Level SharedWindow::Measure(Instant now) {
  const MutexLock lock(mutex_);
  WriteOff(now);
  return {open_, is_paused_ ? Workload() : window_.Limit(/*fits_timeouts=*/true) + kAddedForHost, window_.lasting()};
}

void SharedWindow::SetPaused(bool is_paused) {
  if (is_paused_.exchange(is_paused) && !is_paused) on_room_();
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
