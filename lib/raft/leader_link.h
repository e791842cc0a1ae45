// File: raft/leader_link.h
//
// Manages a follower's fetch session with its leader, and detects when the leader has failed.
#ifndef QUORATE_RAFT_LEADER_LINK_H_
#define QUORATE_RAFT_LEADER_LINK_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "raft/candidacy.h"
#include "raft/core_state.h"
#include "raft/roles.h"

namespace quorate::raft {

class LeaderLink {
 public:
  LeaderLink(CoreState& state, Roles& roles, Candidacy& candidacy)
      : state_(state), roles_(roles), candidacy_(candidacy) {}

  void OpenSession(Follower& role);
  FetchRequest FetchFrom(uint64_t session) const;
  void SendFetch(Follower& role);
  void HeardLeader(Follower& role);
  // Call this for every fetch or snapshot response, even if the response will be dropped. `bytes` is the size of the
  // response's records or snapshot chunk. `in_session` is false for a fetch response from outside the current session.
  void MeasureLink(Epoch epoch, PeerError error, size_t bytes, bool in_session);
  // The bytes that the leader may send ahead of this follower's acknowledgement.
  uint32_t Credit() const {
    return state_.window.Limit(std::min(state_.config.fetch_credit_bytes, state_.disk_credit_bytes));
  }
  // Call it when the leader has evidently died or stepped down. If this follower is allowed to lead, it then campaigns.
  // Otherwise it searches for a new leader.
  void LeaderIsGone();
  // Sends a fetch now, unless the session is closed or is scheduled to be reopened.
  void FetchIfOpen(Follower& role);
  // When this follower has to tell its leader that it is busy.
  Instant BusyNoticeAt(const Follower& role) const;

 private:
  CoreState& state_;
  Roles& roles_;
  Candidacy& candidacy_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_LEADER_LINK_H_
