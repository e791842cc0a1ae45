// File: raft/roles.h
//
// Performs the transitions between roles. No other code changes the role or the epoch. A transition is complete in
// memory before the event handler returns, so no code sees a new epoch with an old role (M-11). Outgoing messages that
// depend on the new state wait in the outbox until that state is on disk (M-01).
//
// The protocol's parts are the members of the struct Protocol (protocol.h). A part may normally call only the parts
// that are declared above it. Transitions are exempt from this rule: any part may trigger a transition, and the
// transition may call any part.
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

  // Enters `epoch` without a leader. A running election timer isn't reset, so that a flood of new epochs can't postpone
  // elections for ever (KIP-595).
  void BecomeUnattached(Epoch epoch);
  void BecomeFollower(Epoch epoch, const LeaderInfo& leader);
  void BecomeProspective();
  void BecomeCandidate();
  // `granting`: the voters that elected this replica.
  void BecomeLeader(const std::vector<ReplicaKey>& granting);
  void BecomeResigned(const Leader& role, bool requested);
  // Moves to `epoch`, forgets the previous epoch's vote and leader, and stores the new state (M-01).
  void EnterEpoch(Epoch epoch, ReplicaKey vote, const LeaderInfo& leader);
  // Handles the epoch and the leader that every response carries. Returns true if the response belongs to this
  // replica's epoch, so that the caller may use the rest of the response.
  bool AcceptAnswer(const Message& message, Epoch epoch, const LeaderInfo& leader);
  // Halt and HaltWith stop this replica permanently. HaltWith also notifies the driver, which does the replica's I/O.
  void Halt(const absl::Status& cause);
  void HaltWith(Reason reason, absl::string_view what);
  // Halts this replica and returns true if the quorum's only voter has reformatted its disk. Does nothing in a quorum
  // with several voters.
  //
  // `voter` is the identity that a peer reports for a voter. The disk counts as reformatted if this replica's voter set
  // lists the same node id with a different directory id. A regular voter change can also replace a directory id, so
  // the caller must rule that out first.
  bool HaltIfFormattedAgain(const ReplicaKey& voter);

 private:
  // Fails the pending reads and any voter change, and forgets the snapshot request in flight.
  void LeaveRole();

  CoreState& state_;
  Protocol& protocol_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_ROLES_H_
