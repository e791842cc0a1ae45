// File: raft/discovery.h
//
// Searches for the leader. A replica that knows no leader asks the voters and the bootstrap servers in turn.
#ifndef QUORATE_RAFT_DISCOVERY_H_
#define QUORATE_RAFT_DISCOVERY_H_

#include <optional>
#include <string>

#include "raft/candidacy.h"
#include "raft/core_state.h"
#include "raft/leader_link.h"
#include "raft/votes.h"

namespace quorate::raft {

class Discovery {
 public:
  Discovery(CoreState& state, Candidacy& candidacy, LeaderLink& link)
      : state_(state), candidacy_(candidacy), link_(link) {}

  // Call BeginSearch when the node has just started.
  void BeginSearch(Unattached& role);
  void HeardOfNoLeader(Unattached& role, const ReplicaKey& from);
  void Discover(Unattached& role);
  void PeerConnected(Unattached& role);
  void ForgetLeaderless() { leaderless_.reset(); }
  // Empty unless the search can't end.
  [[nodiscard]] std::string DescribeObstacle() const;
  void AskFirst(NodeId last_leader) { leader_hint_ = last_leader; }

 private:
  // Over monitored links, a leader announces itself to its voters reliably. So they seldom need to ask.
  bool IsTold() const { return state_.config.links_are_monitored && state_.is_voter(); }

  CoreState& state_;
  Candidacy& candidacy_;
  LeaderLink& link_;

  NodeId leader_hint_ = kNoNode;  // the node that was the leader when this node last stopped
  // Counts the voters that know no leader, including this replica. Once they are a majority, this replica campaigns
  // without waiting for the election timeout. The tally exists from startup until this replica follows a leader, votes
  // or campaigns.
  std::optional<VoteTally> leaderless_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_DISCOVERY_H_
