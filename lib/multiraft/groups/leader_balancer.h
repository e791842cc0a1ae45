// File: multiraft/groups/leader_balancer.h
//
// Spreads the leaders over the hosts, without a coordinator. Heartbeats say how many groups each host leads. A host
// that leads clearly more than a peer hands it a third of the difference, so two donors together don't overshoot.
//
// Use it on one executor.
#ifndef QUORATE_MULTIRAFT_GROUPS_LEADER_BALANCER_H_
#define QUORATE_MULTIRAFT_GROUPS_LEADER_BALANCER_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "multiraft/groups/group_port.h"

namespace quorate::multiraft {

class LeaderBalancer {
 public:
  explicit LeaderBalancer(Ports* ports) : ports_(*ports) {}

  // Call it at intervals of several heartbeats, so that the counts show the last round's transfers.
  // `oldest_work` is this host's.
  void Round(absl::Duration oldest_work);
  // For a draining or sick host. A group tries that by itself too, but rests long after finding no successor.
  void HandOverAll();
  // M-176: hands the groups that have a replica on one of these hosts to other hosts.
  void Bypass(const std::vector<NodeId>& hosts);

 private:
  void HandOver(GroupPort& group, const std::vector<PeerHostStatus>& peers);

  Ports& ports_;
  size_t next_ = 0;  // the groups take turns
  // The placement of the groups may allow no better balance. Rounds that achieve nothing therefore become rare.
  int rest_ = 0;
  int resting_for_ = 0;
  uint64_t links_version_ = 0;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_GROUPS_LEADER_BALANCER_H_
