// File: cluster/sharded_state/group_ids.h
//
// The id of a partition's Raft group. Topic ids are random, so a topic that is created again has other groups.
//
// Pure functions.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_GROUP_IDS_H_
#define QUORATE_CLUSTER_SHARDED_STATE_GROUP_IDS_H_

#include <cstdint>
#include <optional>

#include "quorate/metadata.h"
#include "quorate/types.h"

namespace quorate::raft_topics {

inline ClusterId GroupOf(const PartitionId& id) {
  return ClusterId(Uuid(id.topic.value().high(), id.topic.value().low() + static_cast<uint64_t>(id.partition)));
}

// nullopt if the group isn't one of that topic's.
inline std::optional<PartitionId> PartitionOf(const ClusterId& group, const TopicId& topic, int32_t partitions) {
  const uint64_t index = group.value().low() - topic.value().low();
  if (group.value().high() != topic.value().high() || index >= static_cast<uint64_t>(partitions)) return std::nullopt;
  return PartitionId{topic, static_cast<int32_t>(index)};
}

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_GROUP_IDS_H_
