// File: multiraft/leader_search.h
//
// Finds the leaders of replicas that their groups have left behind (M-190). Such a replica asks only the voters in its
// own log, and all of those may have moved away while its host was down. So the host asks every other host for it.
// The replica then follows the leader, and reads in the log whether it was removed.
//
// Use it on one executor.
#ifndef QUORATE_MULTIRAFT_LEADER_SEARCH_H_
#define QUORATE_MULTIRAFT_LEADER_SEARCH_H_

#include <cstddef>

#include "multiraft/group_port.h"

namespace quorate::multiraft {

class LeaderSearch {
 public:
  explicit LeaderSearch(Ports* ports) : ports_(*ports) {}

  // Asks for a bounded number of leaderless groups, unless the last round was recent.
  void Round(Instant now);

 private:
  Ports& ports_;
  Instant due_ = Instant::Infinite();
  size_t next_ = 0;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_LEADER_SEARCH_H_
