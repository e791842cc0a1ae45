// File: quorum/flow/shared_window.h
//
// The write window and the throttle for the sum of a host's leaders (M-175). A group's own window always admits one
// proposal, and a thousand of those can keep the host's threads busy for longer than any caller waits.
//
// A batch may be slow for a cause that only its group has. So the records' window doesn't time batches, but an empty
// task that queues with them for the apply threads.
//
// Thread-safe.
#ifndef QUORATE_QUORUM_FLOW_SHARED_WINDOW_H_
#define QUORATE_QUORUM_FLOW_SHARED_WINDOW_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <utility>

#include "base/mutex.h"
#include "quorum/flow/throttle.h"
#include "quorum/flow/write_window.h"

namespace quorate::quorum {

class SharedWindow {
 public:
  struct Ticket {
    uint64_t number = 0;
    WriteWindow::Ticket records = {};
    WriteWindow::Ticket bytes = {};
  };
  struct State {
    WriteLoad room;
    int64_t records_per_turn = 1;  // one thread applies a batch, so a larger one would leave the others idle
    bool is_half_empty = true;
    double seconds_needed = 0;  // as in WriteWindow
    Instant throttled_until;
  };

  // `apply` shares the state machines' threads, and must stop before this object ends. `on_room` may run on any thread.
  SharedWindow(Clock* clock, Executor* apply, int apply_threads, std::function<void()> on_room)
      : clock_(clock), apply_(apply), apply_threads_(apply_threads), on_room_(std::move(on_room)) {}

  State Read(Instant now);
  // A ticket that isn't finished expires.
  Ticket OnAppend(Instant now, WriteLoad batch);
  void OnCommit(Instant now, const Ticket& ticket);
  void OnFinish(const Ticket& ticket);
  // Call it a few times a second.
  void Tick();

  [[nodiscard]] bool HasOpenBatches() {
    const MutexLock lock(mutex_);
    return open_.records > 0;
  }
  // Whether a probe has lately had to wait for a thread.
  [[nodiscard]] bool IsContended(Instant now) const { return now < contended_until_.load(std::memory_order_relaxed); }

  // The host's heartbeat asks whether a leader has been overloaded since the last one.
  void NoteOverload() { is_overloaded_.store(true, std::memory_order_relaxed); }
  bool TakeOverload() { return is_overloaded_.exchange(false, std::memory_order_relaxed); }

  // The host's heartbeat tells how long a task lately waits for a thread.
  void NoteThreadWait(absl::Duration wait) { thread_wait_ns_.store(absl::ToInt64Nanoseconds(wait)); }
  [[nodiscard]] absl::Duration thread_wait() const { return absl::Nanoseconds(thread_wait_ns_.load()); }

  // A follower's threads serve all its groups, so one leader's throttle wouldn't help it. This one lasts for a second.
  void EngageThrottle(Instant now, double share) {
    engaged_until_.store(now + kCaughtUpLag, std::memory_order_relaxed);
    const Instant next_note_by = now + kCaughtUpLag / 4;
    awaited_until_.store(next_note_by, std::memory_order_relaxed);
    if (share < kThrottledShare) tight_until_.store(next_note_by, std::memory_order_relaxed);
  }
  // One of the threads has just ended `work`, for a group that this host leads or follows.
  void NoteWork(Instant now, absl::Duration work, bool leads);

 private:
  struct Counted {
    Instant since;
    WriteLoad batch;  // zero once it is finished
  };

  void Probe(WriteWindow::Ticket ticket, Instant posted_at);

  Clock* const clock_;
  Executor* const apply_;
  const int apply_threads_;
  const std::function<void()> on_room_;
  std::atomic<bool> is_overloaded_{false};
  std::atomic<bool> is_probing_{false};
  std::atomic<int64_t> thread_wait_ns_{0};
  std::atomic<Instant> engaged_until_{Instant()};
  std::atomic<Instant> awaited_until_{Instant()};  // a longer pause would go on after the followers have caught up
  std::atomic<Instant> tight_until_{Instant()};    // with kLeastShare
  std::atomic<Instant> contended_until_{Instant()};
  Mutex mutex_;
  WriteWindow records_ QUORATE_GUARDED_BY(mutex_){kInitialWindow.records, /*has_fixed_cost=*/false};
  WriteWindow bytes_ QUORATE_GUARDED_BY(mutex_){kInitialWindow.bytes, /*has_fixed_cost=*/true};
  std::deque<Counted> counted_ QUORATE_GUARDED_BY(mutex_);
  uint64_t first_number_ QUORATE_GUARDED_BY(mutex_) = 0;
  WriteLoad open_ QUORATE_GUARDED_BY(mutex_);
  Throttle for_all_ QUORATE_GUARDED_BY(mutex_);
  Throttle for_leaders_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_FLOW_SHARED_WINDOW_H_
