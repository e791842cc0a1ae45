// File: tests/simulator/timed_apply.h
//
// Lets simulated time pass inside a call of Apply, while the rest of the node goes on.
//
// Such a call needs a stack of its own, so the tasks of a slow member's apply thread run on a real thread. That thread
// and the simulator's take turns, and never run at once. A run therefore stays deterministic.
#ifndef QUORATE_TESTS_SIMULATOR_TIMED_APPLY_H_
#define QUORATE_TESTS_SIMULATOR_TIMED_APPLY_H_

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <memory>
#include <mutex>
#include <thread>

#include "quorate/environment.h"
#include "testing/simulator/scheduler.h"

namespace quorate::testing::simulator {

class TimedApply final : public ExecutorFactory {
 public:
  TimedApply(Scheduler* scheduler, int node, ExecutorFactory* machine)
      : scheduler_(scheduler), node_(node), machine_(machine) {}

  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override;

  // Call it at most once.
  void SlowDown(absl::Duration per_record);
  // Finishes the waiting work in no time. Call it before the node ends.
  void Recover();
  // The state machine calls it from Apply.
  void Spend(size_t records);

 private:
  class Lane;

  void Run(Task task);
  void Work();
  // Gives the turn to the worker, or back to the simulator, and waits until it returns.
  void PassTurn(bool to_worker);

  Scheduler* const scheduler_;
  const int node_;
  ExecutorFactory* const machine_;
  // Whoever has the turn may use the next three.
  absl::Duration per_record_;
  std::deque<Task> tasks_;  // the first one is running
  Scheduler::EventId wake_ = Scheduler::kNoEvent;
  std::mutex mutex_;
  std::condition_variable turn_changed_;
  bool worker_has_turn_ = false;  // guarded by mutex_
  std::thread worker_;
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTS_SIMULATOR_TIMED_APPLY_H_
