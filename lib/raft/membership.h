// File: raft/membership.h
//
// Changes of the voter set on the leader: one at a time, from the request to the commit. The rules are in
// membership_rules.cc; docs/internals/membership.md tells the story.
#ifndef QUORATE_RAFT_MEMBERSHIP_H_
#define QUORATE_RAFT_MEMBERSHIP_H_

#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "raft/candidacy.h"
#include "raft/core_state.h"
#include "raft/joining.h"
#include "raft/leader.h"
#include "raft/membership_rules.h"
#include "raft/roles.h"
#include "raft/transfer.h"

namespace quorate::raft {

class Membership {
 public:
  Membership(CoreState& state, Roles& roles, Candidacy& candidacy, Joining& joining, Transfers& transfers,
             Leading& leading)
      : state_(state),
        roles_(roles),
        candidacy_(candidacy),
        joining_(joining),
        transfers_(transfers),
        leading_(leading) {}

  void RequestVoterChange(uint64_t id, const VoterChange& change, Instant deadline, bool dry_run);
  void On(const Message& message, const VoterChangeRequest& request);
  // Does the next thing that is due: a deadline, the next phase, the end. Also lets a leader go that is no voter any
  // more.
  void StepVoterChange(Leader& role);
  void AnswerProbe(const Message& message);
  void On(const Message& message, const ProbeResponse& response);
  void FailChange(Leader& role, Reason reason, absl::string_view why);
  std::optional<PendingVoterChange> voter_change() const;

 private:
  void AskForChange(Leader& role, const VoterChange& change, ChangeAsker asker);
  MembershipView LookAtVoters(const Leader& role) const;
  absl::Status DryRun(const Leader& role, const VoterChange& change) const;
  absl::Status NotFetchingError(const ReplicaKey& key) const;
  void BeginChange(Leader& role);
  void ExpireChangeAskers(Leader& role);
  void StepProbe(Leader& role);
  void StepCatchUp(Leader& role);
  void AppendVoters(Leader& role);
  void UpdateNotes(Leader& role);
  void AppendNotes(Leader& role, const QuorumNotes& notes);
  void NameContestedSeat(Leader& role);
  void UpdateSelf(Leader& role);
  void FinishChange(Leader& role);
  void EndChange(Leader& role, const absl::Status& status);
  void AnswerChange(const ChangeAsker& asker, const absl::Status& status);

  CoreState& state_;
  Roles& roles_;
  Candidacy& candidacy_;
  Joining& joining_;
  Transfers& transfers_;
  Leading& leading_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_MEMBERSHIP_H_
