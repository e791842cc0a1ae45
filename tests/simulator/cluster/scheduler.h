// Runs a whole simulation on one thread in virtual time. A Lane simulates one thread of a node. Each task of a Lane
// starts after a random delay, so that different seeds produce different interleavings. A Gate can delay or block the
// tasks, to model a paused process or a slow or hung disk.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_SCHEDULER_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_SCHEDULER_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <queue>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "base/xoshiro.h"
#include "quorate/environment.h"

namespace quorate::cluster_simulator {

class Scheduler final : public Executor, public Clock {
 public:
  explicit Scheduler(uint64_t seed) : random_(seed) {}
  ~Scheduler() override { Clear(); }

  Instant Now() override { return Instant::FromNanos(now_); }
  absl::Time WallNow() override;
  void Post(Task task) override { PostAt(Now(), std::move(task)); }
  TimerId PostAt(Instant when, Task task) override;
  bool Cancel(TimerId id) override;
  void After(absl::Duration delay, Task task) { PostAt(Now() + delay, std::move(task)); }

  // Runs the tasks that are due within `span`. Returns false on a likely busy loop: too many tasks in one virtual
  // second.
  bool RunFor(absl::Duration span);
  // A client has read further records. The tasks of its request were useful, so they don't count against that limit.
  void OnUsefulRequest();
  // Drops all tasks.
  void Clear();

  Random& random() { return random_; }
  [[nodiscard]] uint64_t tasks_run() const { return tasks_run_; }

 private:
  Xoshiro random_;
  int64_t now_ = 1'000'000'000;
  TimerId last_id_ = kNoTimer;
  uint64_t tasks_run_ = 0;
  int64_t second_ = 0;
  uint64_t tasks_in_second_ = 0;
  using Due = std::pair<int64_t, TimerId>;
  std::priority_queue<Due, std::vector<Due>, std::greater<>> due_;  // a cancelled task stays here until it is due
  absl::flat_hash_map<TimerId, Task> tasks_;
};

// Pauses or slows a group of lanes.
struct Gate {
  bool closed = false;
  int64_t delay_nanos_max = 20'000;  // the longest delay before a task
  const Gate* outer = nullptr;       // a closed outer gate closes this one, too
  absl::Duration lag = {};           // is added to each delay

  [[nodiscard]] bool IsClosed() const { return closed || (outer != nullptr && outer->closed); }
};

// How fast a machine's monotonic clock runs, compared to the scheduler's.
struct ClockRate {
  int64_t percent = 100;

  [[nodiscard]] Instant ToOwn(Instant time) const { return Instant::FromNanos(time.nanos() * percent / 100); }
  // Rounds up, so that no timer fires early.
  [[nodiscard]] Instant ToTrue(Instant own) const {
    return Instant::FromNanos(own.nanos() / percent * 100 + (own.nanos() % percent * 100 + percent - 1) / percent);
  }
  [[nodiscard]] absl::Duration ToTrue(absl::Duration own) const { return own * 100 / percent; }
};

// A serial executor. The scheduler and the gate must outlive it.
class Lane final : public Executor {
 public:
  Lane(Scheduler* scheduler, const Gate* gate, ClockRate rate = {}) : scheduler_(scheduler), gate_(gate), rate_(rate) {}
  ~Lane() override;

  void Post(Task task) override { Enqueue(kNoTimer, std::move(task)); }
  TimerId PostAt(Instant when, Task task) override;
  bool Cancel(TimerId id) override;

 private:
  void Enqueue(TimerId timer, Task task);
  void ScheduleTurn();
  void RunTurn();

  Scheduler* const scheduler_;
  const Gate* const gate_;
  const ClockRate rate_;
  std::deque<std::pair<TimerId, Task>> ready_;
  std::map<TimerId, TimerId> timers_;  // maps this lane's timer ids to the scheduler's
  TimerId last_timer_ = kNoTimer;
  TimerId turn_ = kNoTimer;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_SCHEDULER_H_
