// File: raft/joining.h
//
// Joining asks the leader to change this replica's own entry in the voter set. A replica may ask to update its address
// (KIP-853, UpdateRaftVoter), to become a voter (KIP-1186), or to replace a lost disk. The leader decides; see
// membership.cc.
//
// A replica is *listed* if its own initial voters name it (QuorumMemberOptions::members, controller.quorum.voters).
// That list may be outdated, so it gives no right to vote. A listed replica asks for a seat only if the leader has the
// same list, or if the current voter set keeps a seat for its node (M-50). With auto_join it needs neither.
//
// A replica that an operator has removed doesn't ask to become a voter again (M-36). Otherwise it would rejoin right
// after its removal (KAFKA-19850). A replica that another disk of its node has replaced asks as a new one does. The
// log's VotersRecord tells the two apart.
#ifndef QUORATE_RAFT_JOINING_H_
#define QUORATE_RAFT_JOINING_H_

#include <cstdint>
#include <optional>
#include <string>

#include "raft/core_state.h"
#include "raft/roles.h"

namespace quorate::raft {

// The voter change that this replica wants, and the state of its request to the leader.
struct Wish {
  std::optional<VoterChange> change;
  Instant ask_at = Instant::Infinite();
  uint64_t request_id = 0;  // the id of the request in flight; 0 if there is none
};

enum class Seat : uint8_t {
  kSettled,  // the replica is in the committed voter set, or isn't meant to vote
  kAwaited,
  kRemoved,  // the replica is listed, but M-36 keeps it out
};

class Joining {
 public:
  Joining(CoreState& state, Roles& roles) : state_(state), roles_(roles) {}

  void UpdateWish();
  void SendWish();
  void On(const Message& message, const VoterChangeResponse& response);
  const Wish& wish() const { return wish_; }
  // Call it with each fetch response of the leader.
  void NoteLeader(const Standing& standing, Offset high_watermark);
  void NoteOwnElection() { committed_at_start_ = Offset(0); }  // a leader has missed nothing
  // M-113: SetVoters has chosen the members, and this node is none of them.
  bool IsClosedTo(NodeId node) const;
  Seat seat() const;
  std::string DescribeWait() const;  // a clause about this node; call it unless the seat is settled

 private:
  enum class LeadersList : uint8_t { kUntold, kSame, kOther };
  struct HeardLeader {
    Epoch epoch{-1};
    LeadersList list = LeadersList::kUntold;
    Offset committed = {};  // the first high watermark that it has sent
  };

  const Voter* ListedSelf() const;
  bool IsCatchingUp() const;
  bool MayClaim(const Voter& listed) const;
  std::optional<VoterChange> WishedChange() const;

  CoreState& state_;
  Roles& roles_;

  Wish wish_;
  HeardLeader heard_;
  std::optional<Offset> committed_at_start_;  // the lowest high watermark that this process was sent
  bool inherits_seat_ = false;  // this process has seen that the current voter set keeps a seat for its node
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_JOINING_H_
