// File: multiraft/hung_groups.h
//
// Tells state machines that hang together, as on a database's disk, from a few that hang for reasons of their own. The
// thread pool replaces their threads, so no queue of the host shows them.
#ifndef QUORATE_MULTIRAFT_HUNG_GROUPS_H_
#define QUORATE_MULTIRAFT_HUNG_GROUPS_H_

#include "multiraft/group_port.h"

namespace quorate::multiraft {

inline constexpr absl::Duration kShortestHang = absl::Milliseconds(500);

// A group that waits for its turn to read the log, or loads a snapshot, doesn't hang.
absl::Duration AgeOfApply(const QuorumDescription& group);

// How long at least two state machines have hung, while fewer groups than hang have applied anything. Zero if there are
// none. It waits for the strands of some groups.
absl::Duration AgeOfCommonHang(const Ports& ports, Instant now);

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_HUNG_GROUPS_H_
