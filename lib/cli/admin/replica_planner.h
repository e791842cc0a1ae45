// Decides which brokers hold which replicas. Each function moves as few replicas as its goal allows. If the layout
// already meets the goal, the function changes nothing. When placing a partition's replicas, the planner spreads them
// over as many racks as possible.
//
// Planning does no I/O, and is deterministic. Apart from sorting, placing replicas takes O(partitions * brokers) time.
#ifndef QUORATE_CLI_ADMIN_REPLICA_PLANNER_H_
#define QUORATE_CLI_ADMIN_REPLICA_PLANNER_H_

#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "quorate/admin_client.h"
#include "quorate/metadata.h"
#include "quorate/types.h"

namespace quorate::cli {

struct Layout {
  struct Broker {
    NodeId id = kNoNode;
    std::string rack = {};  // all brokers without a rack count as one rack
    // Whether the broker can take new replicas. It can if it is running and is not cordoned (by cordoned.log.dirs).
    bool accepts = true;
    // Both are assumed where the configuration is not read. The controller refuses a wrong target.
    bool hosts_records = true;
    bool hosts_applications = true;
    std::optional<std::vector<std::string>> declared_topics = {};  // if it takes no others
  };
  struct Partition {
    PartitionName name = {};
    // The replicas, which may include unregistered brokers. During a reassignment, this is the target replica list.
    std::vector<NodeId> replicas = {};
    std::vector<NodeId> isr = {};
    TopicKind kind = TopicKind::kRecords;
  };
  std::vector<Broker> brokers;
  std::vector<Partition> partitions;
};

inline constexpr char kInternalTopicHint[] =
    "If an internal topic has too few replicas, the controller adds replicas automatically. To keep them off a "
    "broker that is leaving, cordon that broker first: "
    "quorate configs --alter --broker ID --add-config 'cordoned.log.dirs=*'";

// If a function below fails, it may leave the layout partly changed.

// Moves each replica off the `leaving` brokers. For each replica, the planner picks the rack that has the fewest
// replicas of the same partition. Within that rack, it picks the least loaded broker. If no broker can take a replica
// and `may_shrink` is set, the partition loses that replica, unless it has no other.
absl::Status PlanEvacuation(const std::set<NodeId>& leaving, Layout* layout, bool may_shrink = false);

// Adds or drops replicas until each partition of `topics` has `factor` replicas. New replicas are placed as in
// PlanEvacuation. The planner drops out-of-sync replicas first, then replicas on stopped or cordoned brokers, then
// replicas that share a rack. Among equal candidates, it keeps the preferred leader.
absl::Status PlanReplicationFactor(const std::set<std::string>& topics, size_t factor, Layout* layout);

// First spreads each partition's replicas over the racks. Then evens out the number of replicas and of preferred
// leaders among the brokers that accept replicas. The planner prefers to move replicas of the topics that are spread
// most unevenly. It leaves out ownership topics and Raft groups, which the controller balances.
void PlanRebalance(Layout* layout);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_ADMIN_REPLICA_PLANNER_H_
