// File: cluster/sharded_state/plane_health.h
//
// The part that an instance's Raft topics have in the health of its node.
//
// Thread-safe. The calls wait for each group's strand.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_PLANE_HEALTH_H_
#define QUORATE_CLUSTER_SHARDED_STATE_PLANE_HEALTH_H_

#include <vector>

#include "base/roll.h"
#include "multiraft/health/groups_owner.h"
#include "quorate/health.h"
#include "quorate/metadata.h"
#include "quorate/metrics.h"

namespace quorate::raft_topics {

class Plane;
struct KnownTopic;

// It includes those that are being added, because a recovery or a growth lists the missing ones so.
size_t VotersWantedBy(const PartitionInfo& partition);
// What the metadata want of a group of `topic`.
multiraft::GroupPurpose PurposeOf(const MetadataImage& image, const KnownTopic& topic, const ClusterId& group);

class PlaneHealth {
 public:
  // `plane` may be null, and outlives this object.
  explicit PlaneHealth(const Plane* plane) : plane_(plane) {}

  [[nodiscard]] std::vector<HealthProblem> Problems() const;  // the plane's and its host's
  [[nodiscard]] RollResult CallRoll() const;                  // null without a host
  [[nodiscard]] bool has_replicas() const;
  void AddMetrics(Metrics* metrics) const;

 private:
  const Plane* const plane_;
};

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_PLANE_HEALTH_H_
