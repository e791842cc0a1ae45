// File: raft/joining.h
//
// Joining asks the leader to change this replica's own entry in the voter set. A replica may ask to update its address
// (KIP-853, UpdateRaftVoter), to become a voter (KIP-1186), or to replace a lost disk. The leader decides; see
// membership.cc.
//
// In a static quorum (controller.quorum.voters), a voter that starts on a new disk asks to replace its old entry.
//
// A replica that was removed from the voter set doesn't ask to become a voter again (M-36). Otherwise the replica would
// rejoin right after an operator had removed it (KAFKA-19850). The replica learns of its removal from the log's
// VotersRecord, which also lists the removed voters.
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

class Joining {
 public:
  Joining(CoreState& state, Roles& roles) : state_(state), roles_(roles) {}

  void UpdateWish();
  void SendWish();
  void On(const Message& message, const VoterChangeResponse& response);
  const Wish& wish() const { return wish_; }
  void NoteLeadersList(uint32_t initial_voters);  // from the leader's Standing
  // Whether this replica is meant to vote, and isn't in the committed voter set.
  bool AwaitsSeat() const;
  std::string DescribeWait() const;  // a clause about this node; call it while AwaitsSeat()

 private:
  const Voter* StaticSeat() const;
  std::optional<VoterChange> WishedChange() const;

  CoreState& state_;
  Roles& roles_;

  Wish wish_;
  bool leader_has_same_list_ = false;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_JOINING_H_
