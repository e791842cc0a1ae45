// File: quorum/overload/follower_wait.h
//
// Decides when an overloaded leader, or all leaders of a host, pause for those that apply their records.
//
// The window follows the leader's pace, so a slightly slower follower would fall behind without bound. The leader
// therefore pauses until the follower is no longer busy, and leaves it behind if one pause doesn't suffice.
//
// Pure, and not thread-safe.
#ifndef QUORATE_QUORUM_OVERLOAD_FOLLOWER_WAIT_H_
#define QUORATE_QUORUM_OVERLOAD_FOLLOWER_WAIT_H_

#include <map>

#include "absl/time/time.h"
#include "absl/types/span.h"
#include "quorate/environment.h"
#include "quorate/types.h"

namespace quorate::quorum {

// A leader that alone is slow has handed over by then (raft/slow_leader.h).
inline constexpr absl::Duration kHandOverWithin = absl::Seconds(4);

class FollowerWait {
 public:
  struct Follower {
    NodeId id;
    bool is_busy = false;
  };

  // Returns whether to pause now.
  bool Watch(Instant now, absl::Span<const Follower> followers);

 private:
  std::map<NodeId, Instant> awaited_from_;  // if the follower stays busy until then
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_OVERLOAD_FOLLOWER_WAIT_H_
