// File: controller/raft_topics.h
//
// The rules for topics of Raft groups (metadata/raft_groups.h). The controller names a group's founders, and records
// what its leader reports. It never elects, and never ends a reassignment by itself.
//
// The functions keep no state.
#ifndef QUORATE_CONTROLLER_RAFT_TOPICS_H_
#define QUORATE_CONTROLLER_RAFT_TOPICS_H_

#include <cstddef>
#include <optional>

#include "absl/status/statusor.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "controller/election.h"
#include "controller/topics.h"
#include "wire/messages/quorate.h"

namespace quorate::controller {

absl::Status CheckGroupSize(size_t replicas);

// The first state of a partition. Fails unless most of the replicas are active, because only these disks can ever found
// the group.
absl::StatusOr<PartitionInfo> NewRaftPartition(ReplicaList replicas, const MetadataImage& image);
// The replicas must be on nodes that can host Raft groups.
metadata::RaftGroupRecord NewRaftGroup(const PartitionId& id, const ReplicaList& replicas, const MetadataImage& image);

// The value of kRaftFormerIdKey, or nullopt for a new topic.
absl::StatusOr<std::optional<TopicId>> FormerIdOf(const CreateTopicsRequest::Topic& topic, TopicKind kind,
                                                  const MetadataImage& image);
// No disk is a founder of such a topic's group, and the first report replaces its assignment (M-212).
metadata::RaftGroupRecord FormerRaftGroup(const PartitionId& id, const ReplicaList& replicas);

// BuildPartitionChange for a Raft group: takes the nodes that aren't acceptable out of the reported leader and ISR.
std::optional<metadata::PartitionChangeRecord> WithdrawHints(const PartitionId& id, const PartitionInfo& current,
                                                             Acceptable acceptable);

// Records at most a slice of changes.
absl::StatusOr<wire::ReportGroupsResponse> ReportGroups(const wire::ReportGroupsRequest& request,
                                                        const ControllerConfig& config, Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_RAFT_TOPICS_H_
