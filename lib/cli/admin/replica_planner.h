// Decides where replicas go. Each function changes the layout as little as its goal allows, and doesn't change a layout
// that already meets the goal. A partition's replicas are always spread over as many racks as possible.
//
// Planning does no I/O, and is deterministic. Apart from sorting, it takes O(partitions * brokers) time.
#ifndef QUORATE_CLI_ADMIN_REPLICA_PLANNER_H_
#define QUORATE_CLI_ADMIN_REPLICA_PLANNER_H_

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "quorate/admin_client.h"
#include "quorate/types.h"

namespace quorate::cli {

struct Layout {
  struct Broker {
    NodeId id = kNoNode;
    std::string rack = {};  // all brokers without a rack count as one rack
    bool accepts = true;    // may get new replicas: the broker is running and isn't cordoned (cordoned.log.dirs)
  };
  struct Partition {
    PartitionName name = {};
    // The replicas, which may include unregistered brokers. During a reassignment, this is the target replica list.
    std::vector<NodeId> replicas = {};
    std::vector<NodeId> isr = {};
  };
  std::vector<Broker> brokers;
  std::vector<Partition> partitions;
};

inline constexpr char kInternalTopicHint[] =
    "The controller restores the replicas of an internal topic, unless the leaving broker is cordoned first: "
    "quorate configs --alter --broker ID --add-config 'cordoned.log.dirs=*'";

// If a function below fails, it may leave the layout partly changed.

// Moves each replica off the `leaving` brokers. The planner picks the rack with the fewest replicas of that partition,
// and then the least loaded broker in that rack.
absl::Status PlanEvacuation(const std::set<NodeId>& leaving, Layout* layout);

// Adds or drops replicas until each partition of `topics` has `factor` replicas. New replicas are placed as in
// PlanEvacuation. The planner drops out-of-sync replicas first, then replicas on stopped or cordoned brokers, then
// replicas that share a rack. Among equal candidates, it keeps the preferred leader.
absl::Status PlanReplicationFactor(const std::set<std::string>& topics, size_t factor, Layout* layout);

// First spreads each partition's replicas over the racks. Then balances replicas and preferred leaders across the
// brokers that accept replicas. The most unevenly spread topics have their replicas moved first.
void PlanRebalance(Layout* layout);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_ADMIN_REPLICA_PLANNER_H_
