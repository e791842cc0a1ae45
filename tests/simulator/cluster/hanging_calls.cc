#include "simulator/cluster/hanging_calls.h"

#include <condition_variable>
#include <mutex>
#include <thread>
#include <utility>

namespace quorate::cluster_simulator {

class HangingCalls::Call {
 public:
  Call(Task task, Gate* lane_gate) : gate(lane_gate) {
    thread_ = std::thread([this, task = std::move(task)]() mutable {
      AwaitTurn(Side::kCall);
      std::exchange(task, nullptr)();
      has_returned = true;
      GiveTurn(Side::kSimulation);
    });
  }
  ~Call() { thread_.join(); }

  // Returns when the task has returned, or has called Yield.
  void Resume() {
    GiveTurn(Side::kCall);
    AwaitTurn(Side::kSimulation);
  }
  void Yield() {
    GiveTurn(Side::kSimulation);
    AwaitTurn(Side::kCall);
  }

  Gate* const gate;
  Instant resumes_at;
  bool has_returned = false;

 private:
  enum class Side : uint8_t { kSimulation, kCall };

  void GiveTurn(Side side) {
    const std::lock_guard<std::mutex> lock(mutex_);
    turn_ = side;
    changed_.notify_one();
  }
  void AwaitTurn(Side side) {
    std::unique_lock<std::mutex> lock(mutex_);
    changed_.wait(lock, [&] { return turn_ == side; });
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  Side turn_ = Side::kSimulation;
  std::thread thread_;
};

class HangingCalls::BlockingLane final : public Executor {
 public:
  BlockingLane(HangingCalls* calls, ClockRate rate)
      : calls_(calls), gate_{.outer = calls->process_}, lane_(calls->scheduler_, &gate_, rate) {}

  void Post(Task task) override { lane_.Post(Wrap(std::move(task))); }
  TimerId PostAt(Instant when, Task task) override { return lane_.PostAt(when, Wrap(std::move(task))); }
  bool Cancel(TimerId id) override { return lane_.Cancel(id); }

 private:
  Task Wrap(Task task) {
    return [calls = calls_, gate = &gate_, task = std::move(task)]() mutable { calls->Run(std::move(task), gate); };
  }

  HangingCalls* const calls_;
  Gate gate_;
  Lane lane_;
};

HangingCalls::HangingCalls(Scheduler* scheduler, const Gate* process) : scheduler_(scheduler), process_(process) {}

HangingCalls::~HangingCalls() = default;

std::unique_ptr<Executor> HangingCalls::MakeLane(ClockRate rate) { return std::make_unique<BlockingLane>(this, rate); }

void HangingCalls::Run(Task task, Gate* gate) {
  if (!may_hang_) return std::move(task)();
  Continue(std::make_unique<Call>(std::move(task), gate));
}

void HangingCalls::Hang(absl::Duration span) {
  if (running_ == nullptr || !may_hang_) return;
  running_->resumes_at = scheduler_->Now() + span;
  running_->Yield();
}

void HangingCalls::Continue(std::unique_ptr<Call> call) {
  running_ = call.get();
  call->Resume();
  running_ = nullptr;
  call->gate->closed = !call->has_returned;
  if (!call->has_returned) hung_.push_back(std::move(call));
}

void HangingCalls::ResumeUpTo(Instant due) {
  for (std::unique_ptr<Call>& call : std::exchange(hung_, {})) {
    if (call->resumes_at <= due) {
      Continue(std::move(call));
    } else {
      hung_.push_back(std::move(call));
    }
  }
}

}  // namespace quorate::cluster_simulator
