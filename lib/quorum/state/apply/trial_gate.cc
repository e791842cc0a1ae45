#include "quorum/state/apply/trial_gate.h"

#include "absl/time/time.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kWaitForTrialMax = absl::Milliseconds(250);

}  // namespace

Task TrialGate::Gated(Task task) {
  return [this, task = std::move(task)]() mutable {
    waiting_.push_back(std::move(task));
    RunWaiting();
  };
}

void TrialGate::PostAhead(Task task) {
  thread_->Post([this, task = std::move(task)]() mutable {
    std::exchange(task, nullptr)();
    RunWaiting();
  });
}

void TrialGate::RunWaiting() {
  while (!waiting_.empty()) {
    if (is_trial_open_()) {
      if (IsPatient()) return;
      undo_trial_();
    }
    undo_at_ = Instant::Infinite();
    Task task = std::move(waiting_.front());
    waiting_.pop_front();
    std::move(task)();
  }
}

bool TrialGate::IsPatient() {
  const Instant now = clock_->Now();
  if (undo_at_.is_infinite()) undo_at_ = now + kWaitForTrialMax;
  if (now >= undo_at_) return false;
  if (std::exchange(has_timer_, true)) return true;
  thread_->PostAt(undo_at_, [this] {
    has_timer_ = false;
    RunWaiting();
  });
  return true;
}

}  // namespace quorate::quorum
