// File: quorum/state/apply/trial_gate.h
//
// The apply thread of a database with trials. Any task there may read the state: a query, a completion, a watcher, a
// capture. So while a trial is kept, tasks wait, in their order, and only those that can end the trial pass them.
//
// A commit usually comes within a round trip. If it takes long, the gate undoes the trial, and the batch runs again
// when it is committed.
//
// Thread-safe.
#ifndef QUORATE_QUORUM_STATE_APPLY_TRIAL_GATE_H_
#define QUORATE_QUORUM_STATE_APPLY_TRIAL_GATE_H_

#include <functional>
#include <list>
#include <utility>

#include "quorate/environment.h"

namespace quorate::quorum {

class TrialGate final : public Executor {
 public:
  // Both functions run on `thread`, which must have run its last task before this object ends.
  TrialGate(Executor* thread, Clock* clock, std::function<bool()> is_trial_open, std::function<void()> undo_trial)
      : thread_(thread), clock_(clock), is_trial_open_(std::move(is_trial_open)), undo_trial_(std::move(undo_trial)) {}

  void Post(Task task) override { thread_->Post(Gated(std::move(task))); }
  TimerId PostAt(Instant when, Task task) override { return thread_->PostAt(when, Gated(std::move(task))); }
  bool Cancel(TimerId id) override { return thread_->Cancel(id); }
  // For a task that ends an open trial before it lets anybody see the state.
  void PostAhead(Task task);

 private:
  Task Gated(Task task);
  void RunWaiting();
  // Whether the tasks wait on. A timer then brings the next look.
  bool IsPatient();

  Executor* const thread_;
  Clock* const clock_;
  const std::function<bool()> is_trial_open_;
  const std::function<void()> undo_trial_;
  // Only the thread uses these.
  std::list<Task> waiting_;
  Instant undo_at_ = Instant::Infinite();  // while tasks wait
  bool has_timer_ = false;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_APPLY_TRIAL_GATE_H_
