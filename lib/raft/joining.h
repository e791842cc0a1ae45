// File: raft/joining.h
//
// The wishes of a replica for itself: to be found at its present address (KIP-853, UpdateRaftVoter), to be let in
// (KIP-1186), to take the place of the disk that it lost. The leader decides; see membership.cc.
//
// A replica that was removed wants nothing (M-36): else it would come back as soon as it is gone (KAFKA-19850). It
// knows of its removal from the voters record, and the leader knows, too.
#ifndef QUORATE_RAFT_JOINING_H_
#define QUORATE_RAFT_JOINING_H_

#include <cstdint>
#include <optional>

#include "raft/core_state.h"
#include "raft/roles.h"

namespace quorate::raft {

struct Wish {
  std::optional<VoterChange> change;
  Instant ask_at = Instant::Infinite();
  uint64_t request_id = 0;  // of the request that runs; 0: none
};

class Joining {
 public:
  Joining(CoreState& state, Roles& roles) : state_(state), roles_(roles) {}

  void UpdateWish();
  void SendWish();
  void On(const Message& message, const VoterChangeResponse& response);
  const Wish& wish() const { return wish_; }

 private:
  std::optional<VoterChange> WishedChange() const;

  CoreState& state_;
  Roles& roles_;

  Wish wish_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_JOINING_H_
