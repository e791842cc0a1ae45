// File: cluster/health/monitor/group_lag.h
//
// Measures how far consumer groups and share groups are behind, and exports the result as metrics. Each coordinator is
// asked by itself, so a broker that is down hides only its own groups. A lag that can't be measured is unknown, and
// never counts as 0.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_HEALTH_MONITOR_GROUP_LAG_H_
#define QUORATE_CLUSTER_HEALTH_MONITOR_GROUP_LAG_H_

#include <atomic>
#include <cstdint>
#include <string>

#include "base/metrics.h"
#include "cluster/health/snapshot.h"
#include "quorate/metadata.h"

namespace quorate::client {
class ClusterClient;
}  // namespace quorate::client

namespace quorate::node {

enum class GroupScope : uint8_t {
  kOwn,  // the groups that this node coordinates, for its metrics
  kAll,  // also some of each other coordinator's, for the status page
};

// Blocks. Returns early, with an incomplete result, once `stop` is set.
http::GroupSurvey SurveyGroups(client::ClusterClient& cluster, const MetadataImage& image, NodeId self,
                               GroupScope scope, const std::atomic<bool>& stop);

// The result for a node that can't survey the groups now, because of `why`. The groups of `last` count as omitted.
http::GroupSurvey UnknownGroups(const http::GroupSurvey& last, const MetadataImage& image, std::string why);

// Exports only the groups that `self` coordinates, so that a sum over all nodes counts each lag once.
void CollectLag(const http::GroupSurvey& survey, NodeId self, MetricsBuilder* out);

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_HEALTH_MONITOR_GROUP_LAG_H_
