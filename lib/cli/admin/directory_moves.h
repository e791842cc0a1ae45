// The part of `quorate reassign-partitions` that moves replicas between a broker's directories, as the `log_dirs` of a
// reassignment file say. The output is that of Kafka's tool.
#ifndef QUORATE_CLI_ADMIN_DIRECTORY_MOVES_H_
#define QUORATE_CLI_ADMIN_DIRECTORY_MOVES_H_

#include <map>
#include <set>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "cli/admin/reassignments.h"
#include "cli/common/context.h"
#include "quorate/admin_client.h"

namespace quorate::cli {

using ReplicaName = std::pair<PartitionName, NodeId>;
using ReplicaDirectories = std::map<ReplicaName, std::string>;

struct FoundReplicas {
  ReplicaDirectories current;
  ReplicaDirectories future;  // the targets of the moves in progress
  std::set<NodeId> stopped;   // these brokers can't be asked, and resume their moves when they return
};

// Asks the running brokers where the replicas of `targets` are.
absl::StatusOr<FoundReplicas> FindReplicas(AdminClient& admin, const ClusterPlacement& placement,
                                           const ReplicaDirectories& targets);

// A broker may not have its new replica yet. The function repeats the request for such a replica, until `timeout`.
// A refusal is no error if `found` has the replica in its target already.
absl::Status StartMoves(AdminClient& admin, const Context& context, const ReplicaDirectories& targets,
                        const FoundReplicas& found, absl::Duration timeout);
// Prints the state of each move, and returns whether any may be in progress.
bool ReportMoves(const Context& context, const ReplicaDirectories& targets, const FoundReplicas& found);
// Cancels what it can, and fails if a broker is stopped.
absl::Status CancelMoves(AdminClient& admin, const Context& context, const FoundReplicas& found,
                         absl::Duration timeout);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_ADMIN_DIRECTORY_MOVES_H_
