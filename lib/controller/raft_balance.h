// File: controller/raft_balance.h
//
// Spreads the replicas of Raft groups over the racks, and then evens out the placer's loads. Each move is an ordinary
// reassignment of a group whose replicas are all in sync. docs/internals/placer.md shows that the moves end.
//
// The function keeps no state.
#ifndef QUORATE_CONTROLLER_RAFT_BALANCE_H_
#define QUORATE_CONTROLLER_RAFT_BALANCE_H_

#include <cstdint>

#include "controller/config.h"
#include "controller/draft.h"

namespace quorate::controller {

enum class BalancePace : uint8_t {
  kGradual,  // few copies to each node at a time, so that little is undone if a node comes or goes
  kAtOnce,   // for an operator, who waits for the reassignments; it also extends those in progress
};

// Begins at most a slice of moves. The draft must not have changed a Raft partition.
void BalanceGroups(const ControllerConfig& config, BalancePace pace, Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_RAFT_BALANCE_H_
