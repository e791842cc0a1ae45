// Ranks the successors of a leader that hands over: for a resignation, for a transfer on request, and for a leader that
// only leads because no better replica could.
//
// The operator's priority decides between equally suitable replicas. How much of the log a successor needs depends on
// how long the leader waits for it. A leader that leaves at once names those with the longest logs first, because a
// replica that lacks records can't win. A transfer waits until its target has everything, so the log doesn't affect the
// choice.
//
// Pure.
#ifndef QUORATE_RAFT_SUCCESSORS_H_
#define QUORATE_RAFT_SUCCESSORS_H_

#include <cstdint>
#include <vector>

#include "quorate/types.h"
#include "quorate/voter_change.h"

namespace quorate::raft {

struct Successor {
  ReplicaKey key;
  uint8_t priority = kPriorityDefault;  // kPriorityNever: not eligible
  Offset durable_end = kNoOffset;
  bool chosen = false;  // leadership is being transferred to it
};

enum class Handover {
  kAtOnce,         // the successor campaigns with the log that it has
  kOnceCommitted,  // the leader waits, but prefers one that has everything committed
  kOnceCaughtUp,   // the leader waits for it
};

// The best first; of equals, the one that came first. `committed`: the leader's high watermark.
std::vector<ReplicaKey> RankSuccessors(std::vector<Successor> successors, Handover handover, Offset committed);

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_SUCCESSORS_H_
