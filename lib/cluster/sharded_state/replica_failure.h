// File: cluster/sharded_state/replica_failure.h
//
// How a list of replicas tells a client that one keeps failing. An older instance never says so.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_REPLICA_FAILURE_H_
#define QUORATE_CLUSTER_SHARDED_STATE_REPLICA_FAILURE_H_

#include "absl/strings/string_view.h"

namespace quorate::raft_topics {

// RaftReplicasResponse::Replica::problem begins with this, and goes on with the cause. Clients rely on the words.
inline constexpr absl::string_view kKeepsFailing = "it keeps failing: ";

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_REPLICA_FAILURE_H_
