// File: cluster/data_plane/plane_threads.h
//
// The threads that run the application's code. The calls about one partition form a *lane*: they run one at a time and
// in order, on any of the threads. With a limit of one thread, all calls share a lane.
//
// There is one thread at first. While lanes wait, each call that has taken a while adds another, up to the limit.
//
// Thread-safe. No lock is held during a call.
#ifndef QUORATE_CLUSTER_DATA_PLANE_PLANE_THREADS_H_
#define QUORATE_CLUSTER_DATA_PLANE_PLANE_THREADS_H_

#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::shards {

struct PlaneCall {
  PartitionId id = {};                               // the default for a call about no partition
  absl::string_view what = {};                       // a literal
  absl::Duration extra_time = absl::ZeroDuration();  // that it may take before it counts as overdue
};

class PlaneThreads {
 public:
  struct Overdue {
    std::vector<PlaneCall> calls;
    bool take_all_threads = false;
  };

  // `timers` must end before this object does.
  PlaneThreads(ExecutorFactory* executors, Clock* clock, Executor* timers, int threads_max);
  ~PlaneThreads() { End(); }

  void Post(const PlaneCall& call, Task task);
  // The calls that have been running for longer than `limit`. Once the node stops, none has extra time.
  [[nodiscard]] Overdue FindOverdue(absl::Duration limit, bool is_stopping = false) const;
  // Waits a moment for the posted calls, and returns whether all have run. It adds threads, as `timers` do until they
  // end.
  bool AwaitIdle();
  // Blocks until the posted calls have run. Post runs later ones in place.
  void End();

 private:
  struct Queued {
    PlaneCall call;
    Task task;
  };
  struct Thread {
    std::unique_ptr<Executor> executor = nullptr;
    bool is_busy = false;  // Run is posted or runs
    std::optional<PlaneCall> call = std::nullopt;
    Instant began = {};  // of `call`
  };

  void WakeThread() QUORATE_REQUIRES(mutex_);
  void WatchWaitingLanes() QUORATE_REQUIRES(mutex_);
  void AddThreads();
  // Runs calls until no lane waits.
  void Run(size_t thread);

  ExecutorFactory* const executors_;
  Clock* const clock_;
  Executor* const timers_;
  const size_t threads_max_;

  mutable Mutex mutex_;
  CondVar idle_;
  std::vector<Thread> threads_ QUORATE_GUARDED_BY(mutex_);
  std::map<PartitionId, std::deque<Queued>> lanes_ QUORATE_GUARDED_BY(mutex_);  // those that wait or run
  std::deque<PartitionId> waiting_ QUORATE_GUARDED_BY(mutex_);
  bool has_timer_ QUORATE_GUARDED_BY(mutex_) = false;
  bool was_refused_ QUORATE_GUARDED_BY(mutex_) = false;  // the system gave no further thread
  bool has_ended_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::shards

#endif  // QUORATE_CLUSTER_DATA_PLANE_PLANE_THREADS_H_
