#include "simulator/cluster/scheduler.h"

#include <algorithm>

namespace quorate::cluster_simulator {

absl::Time Scheduler::WallNow() { return absl::FromUnixSeconds(1'577'836'800) + absl::Nanoseconds(now_); }

Executor::TimerId Scheduler::PostAt(Instant when, Task task) {
  due_.emplace(std::max(when.nanos(), now_), ++last_id_);
  tasks_.emplace(last_id_, std::move(task));
  return last_id_;
}

// A task's destructor may call the scheduler again. Using extract() ensures that the map is consistent before the
// destructor runs.
bool Scheduler::Cancel(TimerId id) { return !tasks_.extract(id).empty(); }

bool Scheduler::RunFor(absl::Duration span) {
  constexpr uint64_t kTasksPerSecondMax = 15'000;  // twenty times the rate of a busy cluster
  const int64_t end = (Now() + span).nanos();
  while (!due_.empty() && due_.top().first <= end) {
    if (const int64_t second = now_ / 1'000'000'000; std::exchange(second_, second) != second) tasks_in_second_ = 0;
    if (tasks_in_second_ > kTasksPerSecondMax) {
      tasks_in_second_ = 0;
      return false;
    }
    const auto [due, id] = due_.top();
    due_.pop();
    auto task = tasks_.extract(id);
    if (task.empty()) continue;
    now_ = due;
    ++tasks_in_second_;
    ++tasks_run_;
    std::move(task.mapped())();
  }
  now_ = end;
  return true;
}

void Scheduler::OnUsefulRequest() {
  constexpr uint64_t kTasksPerRequest = 10;
  tasks_in_second_ -= std::min(tasks_in_second_, kTasksPerRequest);
}

void Scheduler::Clear() {
  while (!due_.empty()) {
    const TimerId id = due_.top().second;
    due_.pop();
    Cancel(id);
  }
}

Lane::~Lane() {
  while (!ready_.empty()) {
    auto [timer, task] = std::move(ready_.front());
    ready_.pop_front();
    if (timer == kNoTimer) std::move(task)();
  }
  while (!timers_.empty()) Cancel(timers_.begin()->first);
  scheduler_->Cancel(turn_);
}

Executor::TimerId Lane::PostAt(Instant when, Task task) {
  const TimerId id = ++last_timer_;
  timers_[id] = scheduler_->PostAt(rate_.percent == 100 ? when : rate_.ToTrue(when),
                                   [this, id, task = std::move(task)]() mutable {
                                     timers_.erase(id);
                                     Enqueue(id, std::move(task));
                                   });
  return id;
}

bool Lane::Cancel(TimerId id) {
  if (id == kNoTimer) return false;
  if (const auto timer = timers_.extract(id)) return scheduler_->Cancel(timer.mapped());
  const auto due = std::find_if(ready_.begin(), ready_.end(), [id](const auto& entry) { return entry.first == id; });
  if (due == ready_.end()) return false;
  const Task cancelled = std::move(due->second);
  ready_.erase(due);
  return true;
}

void Lane::Enqueue(TimerId timer, Task task) {
  ready_.emplace_back(timer, std::move(task));
  if (turn_ == kNoTimer) ScheduleTurn();
}

void Lane::ScheduleTurn() {
  constexpr int64_t kClosedPollNanos = 50'000'000;
  const int64_t bound = gate_->IsClosed() ? kClosedPollNanos : gate_->delay_nanos_max;
  const auto delay = static_cast<int64_t>(scheduler_->random().Next() % static_cast<uint64_t>(bound));
  turn_ = scheduler_->PostAt(Instant::FromNanos(scheduler_->Now().nanos() + delay) + gate_->lag, [this] { RunTurn(); });
}

void Lane::RunTurn() {
  turn_ = kNoTimer;
  if (ready_.empty()) return;
  if (gate_->IsClosed()) return ScheduleTurn();
  Task task = std::move(ready_.front().second);
  ready_.pop_front();
  if (!ready_.empty()) ScheduleTurn();
  std::move(task)();  // may destroy this lane
}

}  // namespace quorate::cluster_simulator
