// File: multiraft/overload/common_pause.h
//
// Keeps overloaded hosts of similar speed in step (M-175; docs/internals/overload.md).
//
// A follower on a host may be busy because of any group, so the pause of one group's leader wouldn't help it. Hosts
// therefore tell each other their *backlog*: the time that they need for all their unapplied records. Each applies
// quorum/overload/follower_wait.h to the same figures, its own included, so that their leaders pause together.
//
// Pure, and not thread-safe.
#ifndef QUORATE_MULTIRAFT_OVERLOAD_COMMON_PAUSE_H_
#define QUORATE_MULTIRAFT_OVERLOAD_COMMON_PAUSE_H_

#include <cstdint>

#include "multiraft/health/sickness.h"
#include "quorum/overload/follower_wait.h"

namespace quorate::multiraft {

class CommonPause {
 public:
  explicit CommonPause(absl::Duration beat) : beat_(beat) {}

  // Call both once per heartbeat. `applied` counts the records since the last one. With `has_queue`, state machines
  // wait for a thread.
  absl::Duration MeasureBacklog(int64_t unapplied, int64_t applied, bool has_queue);
  // Returns whether this host's leaders pause.
  bool Beat(const Vitals& own, absl::Span<const Witness> peers);
  // How long all groups wait on this host while it keeps in step with a similar one. Otherwise zero.
  [[nodiscard]] absl::Duration shared_lag() const { return shared_lag_; }

 private:
  const absl::Duration beat_;
  Instant now_;  // counted in heartbeats
  // Two fading sums, whose ratio is the pace.
  double applied_ = 0;
  absl::Duration applying_;
  Instant queued_until_;
  // While this host and a similar one are both busy again and again.
  Instant strained_since_;
  Instant strained_until_;
  Instant overloaded_until_;
  quorum::FollowerWait wait_;
  bool pauses_ = false;
  absl::Duration shared_lag_;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_OVERLOAD_COMMON_PAUSE_H_
