// File: cluster/health/monitor/in_sync.h
//
// The rules of /health/in-sync that need current metadata.
//
// Pure functions.
#ifndef QUORATE_CLUSTER_HEALTH_MONITOR_IN_SYNC_H_
#define QUORATE_CLUSTER_HEALTH_MONITOR_IN_SYNC_H_

#include <cstdint>
#include <string>
#include <vector>

#include "cluster/health/routes.h"
#include "quorate/health.h"
#include "quorate/metadata.h"
#include "quorate/types.h"

namespace quorate::node {

// Empty if the partition can spare any node, or if waiting wouldn't make it safer.
std::string LackOfSpare(const PartitionInfo& partition, int32_t min_isr);

// Reports a led partition whose ISR lacks the node `self`. With SyncScope::kCluster, it also reports one that can't
// spare a node, and a voter whose broker isn't active. `fallback_min_isr` is as for http::MinIsrOf.
std::vector<HealthProblem> FindMissingCopies(const MetadataImage& image, NodeId self, http::SyncScope scope,
                                             const std::vector<ReplicaStatus>& voters, int32_t fallback_min_isr);

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_HEALTH_MONITOR_IN_SYNC_H_
