// The feed of changes. It is part of the replicated state, so a watch can resume on any member.
#ifndef QUORATE_EXAMPLES_COORDINATION_FEED_H_
#define QUORATE_EXAMPLES_COORDINATION_FEED_H_

#include <condition_variable>
#include <cstddef>
#include <mutex>

#include "absl/time/time.h"
#include "position.h"
#include "quorate/persistent_map.h"

namespace coordination {

struct Feed {
  [[nodiscard]] const Position& last() const { return changes.empty() ? begins_after : changes.rbegin()->first; }

  void TrimTo(size_t length) {
    while (changes.size() > length) {
      begins_after = changes.begin()->first;
      changes.erase(begins_after);
    }
  }

  Position begins_after;  // the last change that was trimmed
  quorate::PersistentMap<Position, Change> changes;
};

// Wakes the watchers' threads when the feed grows. Thread-safe.
class FeedSignal {
 public:
  void Announce(const Position& last) {
    const std::lock_guard lock(mutex_);
    last_ = last;
    grown_.notify_all();
  }

  void WaitForChangeAfter(const Position& seen, absl::Duration timeout) {
    std::unique_lock lock(mutex_);
    grown_.wait_for(lock, absl::ToChronoMilliseconds(timeout), [&] { return last_ > seen; });
  }

 private:
  std::mutex mutex_;
  std::condition_variable grown_;
  Position last_;
};

}  // namespace coordination

#endif  // QUORATE_EXAMPLES_COORDINATION_FEED_H_
