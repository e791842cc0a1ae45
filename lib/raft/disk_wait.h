// The writes that this node's disk owes: appends and votes that it was given and hasn't reported yet, with the
// time since when. A disk that stalls is seen here first, and by everybody who asks in the same figure: the watchdog of
// a leader (F-D12), and the operator (QuorumDescription::disk_age).
//
// The age of the oldest unfinished write counts, and not the time since the last one that finished: a disk that has had
// nothing to do is not slow, and one that finishes what came late before what came early is.
//
// A slow disk isn't a hanging one. A leader that gave up whenever its disk is slow would leave a quorum without any
// leader where all disks are: on a bad day of a shared volume, on small cloud machines, during a scrub. The question is
// whether another replica would do better, and the others say so themselves: they acknowledge when they have stored
// what the leader still waits for. So a leader measures how long that takes them (DisksElsewhere), and its own disk
// hangs when it takes a multiple of the longest of these.
//
// Pure; both belong to the core. Bounded by what is in flight: one entry for each moment at which something was
// appended.
#ifndef QUORATE_RAFT_DISK_WAIT_H_
#define QUORATE_RAFT_DISK_WAIT_H_

#include <cstdint>
#include <deque>
#include <list>
#include <optional>

#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/types.h"

namespace quorate::raft {

class DiskWait {
 public:
  struct Append {
    Offset end;
    Instant since;
  };

  // The log was made to end at `end`; not durable yet. Ends ascend.
  void Appended(Instant now, Offset end);
  // Everything below `end` is on disk.
  void Durable(Offset end);
  // The log was cut, and is durable up to `durable`.
  void Truncated(Offset new_end, Offset durable);
  // The log was replaced by an empty one that begins at `start`, which isn't on disk yet.
  void Reset(Instant now, Offset start);
  // Election state. Sequences ascend; the disk reports the newest, which stands for those before it.
  void Storing(Instant now, uint64_t sequence);
  void Stored(uint64_t sequence);

  // The append that has waited longest; null: none waits.
  [[nodiscard]] const Append* oldest_append() const { return appends_.empty() ? nullptr : &appends_.front(); }
  // Since when election state waits: until then this node can say nothing new.
  [[nodiscard]] std::optional<Instant> storing_since() const {
    return stores_.empty() ? std::nullopt : std::make_optional(stores_.front().since);
  }
  // Since when the oldest of all these waits; nullopt: nothing does.
  [[nodiscard]] std::optional<Instant> since() const;

 private:
  struct Store {
    uint64_t sequence;
    Instant since;
  };
  std::deque<Append> appends_;
  std::list<Store> stores_;  // it is mostly empty, and an empty deque allocates
};

// How long the other voters' disks take for what a leader appends. It lives as long as the leadership does.
class DisksElsewhere {
 public:
  // The leader appended up to `end`.
  void Appended(Instant now, Offset end);
  // Another voter that may lead has all below `end` on disk. The time before `since` says nothing about that disk.
  void Stored(Instant now, Offset end, Instant since = Instant());
  // The high watermark moves. If it passes an append that the leader still waits for, that is how long a majority of
  // the others took: the first of them may only have been lucky, with a sync that was about to begin.
  void Committed(const DiskWait& own, Instant now, Offset from, Offset to);
  // The leader's own disk hangs: its oldest append has waited for `stall`, others have it, and never took nearly as
  // long for any.
  [[nodiscard]] bool AreAheadOf(const DiskWait& own, Instant now, absl::Duration stall) const;

 private:
  static constexpr int kFaster = 4;            // so many times
  static constexpr size_t kMeasuredMax = 256;  // further appends aren't measured

  std::deque<DiskWait::Append> appends_;  // that nobody else has stored yet
  absl::Duration took_;                   // the longest of late
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_DISK_WAIT_H_
