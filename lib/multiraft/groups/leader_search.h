// File: multiraft/groups/leader_search.h
//
// Finds the leaders of replicas that their groups have left behind (M-190). Such a replica asks only the voters in its
// own log, and all of those may have moved away while its host was down. So the host asks every other host for it.
// The replica then follows the leader, and reads in the log whether it was removed.
//
// A full host can't read that far (M-180). So its voters also ask their leaders whether they still have a seat.
//
// Use it on one executor.
#ifndef QUORATE_MULTIRAFT_GROUPS_LEADER_SEARCH_H_
#define QUORATE_MULTIRAFT_GROUPS_LEADER_SEARCH_H_

#include <cstddef>

#include "multiraft/groups/group_port.h"

namespace quorate::multiraft {

class LeaderSearch {
 public:
  explicit LeaderSearch(Ports* ports) : ports_(*ports) {}

  // Asks for a bounded number of groups, unless the last round was recent.
  void Round(Instant now, bool is_full);

 private:
  Ports& ports_;
  Instant due_ = Instant::Infinite();
  size_t next_ = 0;
};

// Whether `own` proves that the group has removed `asker`, which has sent `note` in a kSeatCheck.
bool HasLostSeat(const QuorumDescription& own, NodeId asker, const ReplicaNote& note);

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_GROUPS_LEADER_SEARCH_H_
