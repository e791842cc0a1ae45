// File: controller/new_partitions.h
//
// Chooses the replicas, ISR and leader of a new partition, both for a new topic and when partitions are added to an
// existing topic. This code keeps no state.
#ifndef QUORATE_CONTROLLER_NEW_PARTITIONS_H_
#define QUORATE_CONTROLLER_NEW_PARTITIONS_H_

#include <cstddef>
#include <cstdint>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "controller/admin_requests.h"
#include "controller/draft.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::controller {

// Returns INVALID_REPLICA_ASSIGNMENT with a message such as "The manual assignment of partition 3 <what>."
absl::Status BadAssignment(int32_t partition, absl::string_view what);
// Checks that these brokers are a valid replica set for a partition with this replication factor.
absl::Status CheckAssignment(int32_t partition, const ReplicaList& brokers, size_t replication_factor,
                             const MetadataImage& image, TopicKind kind, absl::string_view topic);

// Returns the initial state of a partition. The ISR consists of the replicas on active brokers, which are the brokers
// that are neither fenced nor shutting down. The first ISR member is the leader. Fails if the ISR would be empty.
absl::StatusOr<PartitionInfo> NewPartition(ReplicaList replicas, const MetadataImage& image);

// Adds partitions to existing topics. Each topic succeeds or fails by itself. The whole request fails with
// POLICY_VIOLATION if it needs too many metadata records. This function ignores `validate_only`, and always adds the
// records to `draft`.
absl::StatusOr<CreatePartitionsResponse> CreatePartitions(const CreatePartitionsRequest& request, Random& random,
                                                          Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_NEW_PARTITIONS_H_
