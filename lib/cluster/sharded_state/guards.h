// File: cluster/sharded_state/guards.h
//
// The invariants that are checked just before a replica is founded or deleted. They read the metadata and the catalog
// again, and use nothing of decisions.h, so one mistake can't both decide and allow the step.
//
// Each returns false, and halts the node, if an invariant is broken. Call them on the plane's lane.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_GUARDS_H_
#define QUORATE_CLUSTER_SHARDED_STATE_GUARDS_H_

#include "cluster/sharded_state/context.h"
#include "multiraft/log/log_entries.h"

namespace quorate::raft_topics {

// M-200, M-204.
bool GuardFounding(const Context& context, const PartitionId& id, const multiraft::Definition& first);

struct Deletion {
  ClusterId group = {};
  bool is_removed = false;   // its group has committed that
  bool is_given_up = false;  // by the operator
  bool is_set_aside = false;
};

// M-202.
bool GuardDeletion(const Context& context, const Deletion& deletion);

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_GUARDS_H_
