// Lets a task block in the middle while virtual time goes on. Such a task runs on a real thread, which takes turns with
// the simulation's thread. Only one of them runs at any time, so the run stays deterministic.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_HANGING_CALLS_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_HANGING_CALLS_H_

#include <list>
#include <memory>

#include "simulator/cluster/scheduler.h"

namespace quorate::cluster_simulator {

class HangingCalls {
 public:
  HangingCalls(Scheduler* scheduler, const Gate* process);
  ~HangingCalls();

  // The executor's tasks may call Hang. Call ResumeAll before destroying it.
  std::unique_ptr<Executor> MakeLane(ClockRate rate);
  // Threads are slow, so tasks get one only while they may hang. Otherwise Hang returns at once.
  void set_may_hang(bool may_hang) { may_hang_ = may_hang; }
  // Blocks the running task, and so its executor.
  void Hang(absl::Duration span);
  void ResumeDue() { ResumeUpTo(scheduler_->Now()); }
  void ResumeAll() { ResumeUpTo(Instant::Infinite()); }

 private:
  class Call;
  class BlockingLane;

  void Run(Task task, Gate* gate);
  void Continue(std::unique_ptr<Call> call);
  void ResumeUpTo(Instant due);

  Scheduler* const scheduler_;
  const Gate* const process_;
  bool may_hang_ = false;
  Call* running_ = nullptr;
  std::list<std::unique_ptr<Call>> hung_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_HANGING_CALLS_H_
