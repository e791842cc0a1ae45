// File: raft/transfer.h
//
// Handing leadership over on request (Raft thesis, section 3.10).
//
// A leader that is to hand over waits until its successor is almost there, takes no more proposals until it has
// everything on disk, and then leaves, naming that one first: a named successor asks for real votes at once
// (election.cc), so the gap in service is two syncs and two round trips. Without the waiting the successor could lose
// against another voter, or win and be asked to fetch from nobody what the old leader had promised. If the successor
// stops fetching, or the deadline passes first, nothing has happened and this node leads on.
//
// A successor is almost there when it has what is committed, or has caught up as a new voter must (raft/catch_up.h).
// Until then proposals are taken as always: a successor that loads a snapshot first must not stop the writes for that
// long. And for no longer than an election timeout may the log stand still, which is what a failover costs (thesis,
// 3.10).
#ifndef QUORATE_RAFT_TRANSFER_H_
#define QUORATE_RAFT_TRANSFER_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "raft/candidacy.h"
#include "raft/catch_up.h"
#include "raft/core_state.h"
#include "raft/roles.h"
#include "raft/successors.h"

namespace quorate::raft {

// A transfer of leadership that is under way. It outlives the leadership that it gives away: the caller hears of its
// end when somebody else leads.
struct RunningTransfer {
  static constexpr uint64_t kNobodyAsked = 0;  // the leader's own idea; ids of drivers are others

  uint64_t id = 0;
  ReplicaKey target;
  bool named = false;  // the caller asked for this one
  Instant deadline;
  Epoch epoch;  // that is given away
  CatchUp catch_up;
  // From when on the log stands still, so that the target can have all of it; and how long that may last.
  bool stands_still = false;
  Instant stands_still_until;
  bool handed_over = false;
};

class Transfers {
 public:
  Transfers(CoreState& state, Roles& roles, Candidacy& candidacy)
      : state_(state), roles_(roles), candidacy_(candidacy) {}

  void TransferLeadership(uint64_t id, std::optional<NodeId> to, Instant deadline);
  bool transferring() const;
  void StepTransfer();
  Instant TransferDeadline() const;
  void SeekRelief(Leader& role);
  // The other voters, as they would lead after this replica.
  std::vector<Successor> Successors(const Leader& role, bool only_fetching) const;
  void FailTransfer(Reason reason, absl::string_view why);
  // While transferring.
  const ReplicaKey& target() const { return transfer_->target; }

 private:
  void BeginTransfer(uint64_t id, const ReplicaKey& target, bool named, Instant deadline);
  absl::StatusOr<ReplicaKey> NamedSuccessor(const Leader& role, NodeId id) const;
  absl::StatusOr<ReplicaKey> BestSuccessor(const Leader& role) const;
  void StepHandedOver();
  void EndTransfer(absl::Status status);

  CoreState& state_;
  Roles& roles_;
  Candidacy& candidacy_;

  std::optional<RunningTransfer> transfer_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_TRANSFER_H_
