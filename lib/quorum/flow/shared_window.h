// File: quorum/flow/shared_window.h
//
// The window for the sum of a host's leaders (M-175). A group's own window always admits one proposal, and a thousand
// of those can keep the host's threads busy for longer than any caller waits.
//
// A batch that takes much longer than the others waits for something that only its group needs, such as a hung state
// machine or a majority. It is *written off*: it no longer counts, so that it holds no other group up.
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
#include "quorum/flow/window.h"

namespace quorate::quorum {

// A time in which proposals are held again and again.
struct Episode {
  static constexpr absl::Duration kCalmAfter = absl::Seconds(1);
  Instant began;
  Instant held_at;
};

class SharedWindow {
 public:
  // Each host also applies what the others append. The addition lets a host with a small part of the work regain its
  // share.
  static constexpr Workload kAddedForHost = {4, 0};

  struct Ticket {
    uint64_t number = 0;
    Window::Trip trip = {};
  };
  struct Level {
    Workload open;
    Workload limit;
    double lasting = 0;  // as in Window
    Cost cost;
    [[nodiscard]] Workload room() const { return limit - open + kAddedForHost; }
  };

  // `on_room` runs after each finished batch.
  SharedWindow(int apply_threads, std::function<void()> on_room)
      : apply_threads_(apply_threads), on_room_(std::move(on_room)) {}

  // A ticket that is never finished is written off.
  Ticket Append(Instant now, Workload batch);
  // The steps are those of the batch's group.
  void Commit(Window::Step step, Ticket& ticket);
  void Finish(Window::Step step, Ticket& ticket);
  Level Measure(Instant now);

  // Counts the groups with unfinished batches. For a few, their own windows suffice.
  void AddGroups(int groups) { groups_.fetch_add(groups, std::memory_order_relaxed); }
  [[nodiscard]] bool has_many_groups() const { return groups_.load(std::memory_order_relaxed) >= kManyGroups; }

  // A leader holds proposals because of the host. Returns since when its leaders have done so again and again.
  Instant NoteHeld(Instant now);
  // The host's heartbeat asks whether a leader has been overloaded since the last one.
  void NoteOverload() { is_overloaded_.store(true, std::memory_order_relaxed); }
  bool TakeOverload() { return is_overloaded_.exchange(false, std::memory_order_relaxed); }

  // A follower's threads serve all its groups, so one leader's rest wouldn't help it. While any leader pays down, all
  // therefore rest by the work of this host's threads.
  void EngageThrottle(Instant now);
  [[nodiscard]] bool PaysDown(Instant now) const;
  // One of the threads has just ended `work`, for a group that this host leads or follows.
  void NoteWork(Instant now, absl::Duration work, bool leads);
  [[nodiscard]] Instant rests_until() const {
    return Instant::FromNanos(rests_until_ns_.load(std::memory_order_relaxed));
  }

 private:
  // With the groups that the host follows, so many take all its threads.
  static constexpr int kManyGroups = 3;
  struct Counted {
    Instant since;
    Workload batch;  // zero once it is finished
  };

  void WriteOff(Instant now) QUORATE_REQUIRES(mutex_);

  const int apply_threads_;
  const std::function<void()> on_room_;
  std::atomic<int> groups_{0};
  std::atomic<bool> is_overloaded_{false};
  std::atomic<int64_t> pays_until_ns_{INT64_MIN};
  std::atomic<int64_t> rests_until_ns_{0};
  Mutex mutex_;
  Window window_ QUORATE_GUARDED_BY(mutex_){1.0 / 32};
  std::deque<Counted> counted_ QUORATE_GUARDED_BY(mutex_);
  uint64_t first_number_ QUORATE_GUARDED_BY(mutex_) = 0;
  Workload open_ QUORATE_GUARDED_BY(mutex_);
  Episode episode_ QUORATE_GUARDED_BY(mutex_);
  Throttle for_all_ QUORATE_GUARDED_BY(mutex_);
  Throttle for_leaders_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_FLOW_SHARED_WINDOW_H_
