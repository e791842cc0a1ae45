// File: quorum/admin/membership/voter_plan.h
//
// Chooses the next single change on the way to a wanted voter set (M-113). SetVoters, MoveGroup and Raft topics all
// follow it. docs/internals/membership.md has the argument.
//
// Pure functions.
#ifndef QUORATE_QUORUM_ADMIN_MEMBERSHIP_VOTER_PLAN_H_
#define QUORATE_QUORUM_ADMIN_MEMBERSHIP_VOTER_PLAN_H_

#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "quorate/types.h"
#include "quorate/voter_change.h"

namespace quorate::quorum {

struct VoterPlan {
  struct Copy {
    ReplicaKey key = {};
    bool serves = false;  // it answers now, and its state machine has loaded and applied the state
  };

  NodeId leader = kNoNode;
  std::vector<Copy> voters = {};
  // The observers that may become voters, in the order of preference. One replaces a voter on its node.
  std::vector<Copy> candidates = {};
  std::vector<NodeId> wanted = {};
  // The wanted nodes that must serve before anybody leaves, and before the plan is complete.
  std::vector<NodeId> newcomers = {};
  // For changes that no person has asked for: a voter that serves leaves only if all voters serve.
  bool keeps_good_copies = false;
};

// Returns the change without endpoints, or nullopt if the voters are as wanted. An error says what the plan waits for.
absl::StatusOr<std::optional<VoterChange>> NextVoterChange(const VoterPlan& plan);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_MEMBERSHIP_VOTER_PLAN_H_
