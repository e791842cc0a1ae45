// The steps that all commands for moving replicas share. These functions read the current placement, set and clear
// throttles, and start and cancel reassignments.
#ifndef QUORATE_CLI_ADMIN_REASSIGNMENTS_H_
#define QUORATE_CLI_ADMIN_REASSIGNMENTS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "cli/admin/replica_planner.h"
#include "cli/common/context.h"
#include "quorate/admin_client.h"

namespace quorate::cli {

inline constexpr char kCordonKey[] = "cordoned.log.dirs";
inline constexpr char kLeaderReplicasKey[] = "leader.replication.throttled.replicas";
inline constexpr char kFollowerReplicasKey[] = "follower.replication.throttled.replicas";

using ReplicaAssignments = std::map<PartitionName, std::vector<NodeId>>;

struct ClusterPlacement {
  Layout layout;
  std::set<NodeId> running;    // the brokers that are neither fenced nor shutting down
  ReplicaAssignments present;  // the replicas of each partition, without those that are being added
  std::map<PartitionName, ReassignmentDescription> ongoing;
  // PlacementDescription::pinned; nullopt without an application's topic, and in an older cluster.
  std::optional<int32_t> pinned = {};
  ReplicaAssignments pins = {};  // PlacementDescription::pins
};

// Whether a call has failed because the cluster doesn't have it yet.
bool IsTooOld(const absl::Status& status);

// Says whether ReadPlacement should find out which brokers are cordoned, that is, closed to new replicas. Finding out
// costs one request per running broker, and only planning needs the result. With kSkip, Layout::Broker::accepts is
// false for every broker.
enum class Cordons : uint8_t { kRead, kSkip };

absl::StatusOr<ClusterPlacement> ReadPlacement(AdminClient& admin, Cordons cordons);
// Whether the broker is cordoned, which means that it gets no new replicas.
bool HasCordon(const ResourceDescription& broker);

// Limits replication to `rate` bytes per second on each broker. The limit covers the reassignments in `targets` and
// those already in progress.
//
// The commands also work against an Apache Kafka cluster, which refuses to configure a broker that is down.
// SetThrottles and ClearThrottles then skip that broker with a warning.
absl::Status SetThrottles(AdminClient& admin, const Context& context, const ClusterPlacement& placement,
                          const ReplicaAssignments& targets, int64_t rate);
// Limits the moves between directories to `rate` bytes per second on each of `brokers`.
absl::Status SetMoveThrottle(AdminClient& admin, const Context& context, const std::set<NodeId>& brokers, int64_t rate);
// Deletes the throttle rates from the configuration of all brokers. Also deletes the lists of throttled replicas from
// the configuration of `topics`. Returns the brokers whose rates were deleted.
absl::StatusOr<std::vector<NodeId>> ClearThrottles(AdminClient& admin, const Context& context,
                                                   const ClusterPlacement& placement,
                                                   const std::set<std::string>& topics);

// If the cluster refuses some partitions, the error names them. The change is still applied to all other partitions.
absl::Status StartReassignments(AdminClient& admin, const ReplicaAssignments& targets, bool allow_factor_change);
absl::Status CancelReassignments(AdminClient& admin, const std::vector<PartitionName>& partitions);

// Returns, for example, "mail-0".
std::string TopicAndIndex(const PartitionName& partition);
// Joins the items with commas, and shortens a long list: "mail-0, mail-1 and 70 more".
std::string ListSome(const std::vector<std::string>& items);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_ADMIN_REASSIGNMENTS_H_
