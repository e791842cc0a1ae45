// File: raft/roles.h
//
// The transitions between roles: the only place where role and epoch change. A change is complete in memory before
// the event returns, so nobody sees a new epoch with an old role (M-11); what is sent about it waits in the outbox
// until it is stored (M-01).
//
// A transition ends and begins work in many parts of the protocol, and each part may cause one. It is the only way in
// which a part reaches those above it (protocol.h).
#ifndef QUORATE_RAFT_ROLES_H_
#define QUORATE_RAFT_ROLES_H_

#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "raft/core_state.h"

namespace quorate::raft {

struct Protocol;

class Roles {
 public:
  Roles(CoreState& state, Protocol& protocol) : state_(state), protocol_(protocol) {}

  // In `epoch` without a leader. The election timer goes on where one ran, so that a flood of new epochs can't put
  // elections off for ever (KIP-595).
  void BecomeUnattached(Epoch epoch);
  void BecomeFollower(Epoch epoch, const LeaderInfo& leader);
  void BecomeProspective();
  void BecomeCandidate();
  // `granting`: the voters that elected it.
  void BecomeLeader(const std::vector<ReplicaKey>& granting);
  void BecomeResigned(const Leader& role, bool requested);
  // Moves to `epoch`, forgetting vote and leader of the one before, and stores it (M-01).
  void EnterEpoch(Epoch epoch, ReplicaKey vote, const LeaderInfo& leader);
  // The rules that all answers share. True: the answer is of our epoch and its content may be looked at.
  bool AcceptAnswer(const Message& message, Epoch epoch, const LeaderInfo& leader);
  // For good. HaltWith tells the driver, too.
  void Halt(const absl::Status& cause);
  void HaltWith(Reason reason, absl::string_view what);

 private:
  // Answers the callers that wait for something of the present role.
  void LeaveRole();

  CoreState& state_;
  Protocol& protocol_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_ROLES_H_
