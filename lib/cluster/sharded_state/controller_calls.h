// File: cluster/sharded_state/controller_calls.h
//
// What a node tells the controller about its groups.
//
// Call the functions on the plane's lane. Their callbacks run there, unless the plane has stopped.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_CONTROLLER_CALLS_H_
#define QUORATE_CLUSTER_SHARDED_STATE_CONTROLLER_CALLS_H_

#include <functional>
#include <vector>

#include "cluster/requests/requests.h"
#include "cluster/sharded_state/context.h"
#include "metadata/raft_groups.h"

namespace quorate::raft_topics {

CallContext CallAsNode(Clock& clock);

// The controller ignores each report whose partition has changed since `image`, except a founder's beginning.
void SendReports(const Context& context, const MetadataImage& image, const std::vector<metadata::GroupReport>& reports,
                 std::function<void(bool ok)> done);

// M-207. Has this node recorded as the leader and only voter of a partition that has no other leader. Of several nodes
// that try at once, one succeeds. It gets the epoch above which its recovery must begin.
void ClaimRecovery(const Context& context, const PartitionId& id,
                   const std::function<void(const absl::StatusOr<Epoch>&)>& done, int attempt = 0);

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_CONTROLLER_CALLS_H_
