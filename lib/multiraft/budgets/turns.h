// File: multiraft/budgets/turns.h
//
// A queue of groups for one of a host's budgets. A turn begins while less than the capacity is in use, so the last one
// may exceed it by its own size.
//
// An application can block for ever while its group has a turn. If nothing has moved for `patience`, the present turns
// therefore count as stuck, and the others pass them one at a time.
//
// Thread-safe. It outlives its turns.
#ifndef QUORATE_MULTIRAFT_BUDGETS_TURNS_H_
#define QUORATE_MULTIRAFT_BUDGETS_TURNS_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <utility>

#include "absl/time/time.h"
#include "base/mutex.h"
#include "quorum/context/host_resources.h"

namespace quorate::multiraft {

class Turns {
 public:
  struct Rules {
    std::function<uint64_t()> capacity;   // 0 closes the queue
    std::function<uint64_t()> size = {};  // of a new turn; null: 1
    absl::Duration patience = absl::InfiniteDuration();
  };

  // `executor` begins the turns, and must stop before this object is destroyed.
  Turns(Executor* executor, Rules rules) : executor_(executor), rules_(std::move(rules)) {}

  // Urgent groups get every other turn, so neither they nor the others starve.
  void Await(quorum::ShareTaker take, bool is_urgent = false);
  // Call it when the capacity may have grown.
  void Offer();
  // Reports that time has passed, or that the work of some turn has moved.
  void Tick(absl::Duration passed);
  void Progressed();
  [[nodiscard]] absl::Duration still_for() const;
  // Counts the present turns as stuck without waiting for `patience`, unless `used_max` is in use.
  void GiveUpWaiting(uint64_t used_max);
  // Drops those that wait, and all later ones.
  void Stop();
  [[nodiscard]] bool is_awaited() const;

 private:
  class Turn;

  [[nodiscard]] bool has_waiting() const QUORATE_REQUIRES(mutex_) { return !waiting_.empty() || !urgent_.empty(); }
  void BeginTurns();
  void Exchange(uint64_t before, uint64_t after);

  Executor* const executor_;
  const Rules rules_;
  mutable Mutex mutex_;
  std::deque<quorum::ShareTaker> waiting_ QUORATE_GUARDED_BY(mutex_);
  std::deque<quorum::ShareTaker> urgent_ QUORATE_GUARDED_BY(mutex_);
  bool was_urgent_ QUORATE_GUARDED_BY(mutex_) = false;  // the last turn
  uint64_t used_ QUORATE_GUARDED_BY(mutex_) = 0;
  uint64_t stuck_ QUORATE_GUARDED_BY(mutex_) = 0;  // of `used_`
  absl::Duration still_for_ QUORATE_GUARDED_BY(mutex_);
  bool is_posted_ QUORATE_GUARDED_BY(mutex_) = false;
  bool is_stopped_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_BUDGETS_TURNS_H_
