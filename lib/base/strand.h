// File: base/strand.h
//
// A strand is a serial executor without a thread of its own. Its tasks never run at the same time.
//
// If the strand is idle, the thread that submits a task runs the task itself. That thread is called the runner. If the
// strand is busy, the submitting thread queues the task for the current runner, and returns. Neither case wakes a
// sleeping thread. For example, the transport thread that reads a message also handles the message and writes the
// response. Waking another thread for that work would cost about 40 µs, which is a sixth of the time of an fsync. A
// plain mutex around the tasks' shared state would avoid the wake-up too. But with a mutex, a thread that finds the
// state in use would block instead of returning.
//
// The runner works in rounds. A round runs the tasks that were queued when it began, and then calls the `flush` hook,
// still inside the strand. The hook combines the output of those tasks into one write or one message, so the output is
// batched under load.
//
// The runner must not be kept busy for ever by other threads' tasks. After kRoundsMax rounds, the runner therefore
// hands the strand to the fallback executor `relief`. A thread that is waiting in RunAndWait may take the strand over
// before the fallback executor does. Without this rule, the waiting thread could wait for ever: the fallback executor
// may be busy, or may itself run on the waiting thread.
//
// The object that owns the strand must stay alive until the strand's last task has finished. The `owner` callback
// returns a reference to that object. The fallback executor holds this reference while it runs the strand. A caller of
// Run must hold its own reference to the owner until Run returns.
//
// Thread-safe. Tasks must not block.
#ifndef QUORATE_BASE_STRAND_H_
#define QUORATE_BASE_STRAND_H_

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "quorate/environment.h"

namespace quorate {

class Strand {
 public:
  // All tasks posted to `relief` must have run before the strand is destroyed. `on_turn` is called with true before
  // each task and each flush, and with false afterwards. `flush` and `on_turn` may be empty.
  Strand(Executor* relief, absl::AnyInvocable<void()> flush, absl::AnyInvocable<void(bool)> on_turn = nullptr,
         absl::AnyInvocable<std::shared_ptr<const void>()> owner = nullptr)
      : relief_(relief), flush_(std::move(flush)), on_turn_(std::move(on_turn)), owner_(std::move(owner)) {}

  // If the strand is idle, runs `task` before returning. Otherwise queues `task` for the current runner.
  void Run(Task task);

  // Like Run, but takes any function object, and allocates nothing if the strand is idle.
  template <typename F>
  void Enter(F task) {
    if (BeginIfIdle()) {
      const auto call = [&] { std::move(task)(); };
      const absl::FunctionRef<void()> first = call;
      Drain(&first);
    } else {
      Run(Task(std::move(task)));
    }
  }

  // The tasks that `submit` passes to this strand share a round.
  void RunTogether(absl::FunctionRef<void()> submit);

  // A task says that it has left nothing to flush. That counts only if Enter runs it as a round of its own.
  void SkipFlush() { skips_flush_ = true; }

  // Returns after `task` has run. A call from inside the strand runs the task at once.
  void RunAndWait(absl::AnyInvocable<void()> task);

  // Whether the calling thread is inside the strand.
  [[nodiscard]] bool RunsHere() const { return runner_.load(std::memory_order_relaxed) == std::this_thread::get_id(); }

  // `prepare` runs whenever a thread becomes the runner. Set it before the first task.
  void PrepareRunnersWith(absl::AnyInvocable<void()> prepare) { prepare_ = std::move(prepare); }

 private:
  static constexpr int kRoundsMax = 64;

  [[nodiscard]] bool BeginIfIdle();
  // Runs `first`, if it isn't null, and then the queued tasks.
  void Drain(const absl::FunctionRef<void()>* first);
  void RunTurn(absl::FunctionRef<void()> task);
  // Continues running the strand after a handover to `relief`. Does nothing if another thread has already taken over.
  void Resume();

  Executor* const relief_;
  absl::AnyInvocable<void()> flush_;                         // only called by the runner
  absl::AnyInvocable<void(bool)> on_turn_;                   // likewise
  absl::AnyInvocable<std::shared_ptr<const void>()> owner_;  // likewise
  absl::AnyInvocable<void()> prepare_;                       // likewise
  std::mutex mutex_;
  std::vector<Task> queue_;          // guarded by mutex_
  bool running_ = false;             // guarded by mutex_; if true, a runner will check queue_ again
  bool parked_ = false;              // guarded by mutex_; true from a handover until a new runner takes over
  bool skips_flush_ = false;         // only used by the runner
  std::condition_variable changed_;  // notified when parked_ is set, and when a task of RunAndWait has run
  std::vector<Task> round_;          // the tasks of the current round; a member, to reuse its memory
  std::atomic<std::thread::id> runner_{};
};

}  // namespace quorate

#endif  // QUORATE_BASE_STRAND_H_
