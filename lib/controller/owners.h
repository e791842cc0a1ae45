// File: controller/owners.h
//
// The rules for ownership topics (quorate/data_plane.h). Their partitions have no data, so any active broker that hosts
// the topic may lead them, and a move takes one record. The ISR is simply the replicas that could take over. A new
// owner becomes the first replica, so that preferred elections agree with the balance. The placer chooses the nodes.
//
// The functions keep no state.
#ifndef QUORATE_CONTROLLER_OWNERS_H_
#define QUORATE_CONTROLLER_OWNERS_H_

#include <cstddef>
#include <optional>
#include <vector>

#include "controller/config.h"
#include "controller/draft.h"
#include "controller/partition_change.h"

namespace quorate::controller {

// BuildPartitionChange for an ownership topic. The present owner stays, unless `target` prefers or distrusts a broker.
std::optional<metadata::PartitionChangeRecord> BuildOwnerChange(Placer& placer, const PartitionId& id,
                                                                const PartitionInfo& current,
                                                                const PartitionTarget& target, Acceptable acceptable);

// Finds an owner for a partition without one, brings returned brokers back into its ISR, and replaces standbys that are
// gone, `overdue`, or needlessly in one rack. If `may_move`, it also returns a pinned partition to its place.
void RepairOwnership(const PartitionId& id, const ReplicaList& overdue, bool may_move, Draft& draft);

// Adds a slice of the moves that even out the owners' loads, and returns their number. The draft must be settled.
size_t BalanceOwners(const ControllerConfig& config, Draft& draft);

// An operator has named the replicas of the new partitions from `first` on.
void PinAssignments(PartitionId first, TopicKind kind, const std::vector<ReplicaList>& assignments, Draft& draft);
// An operator has reassigned the partition from `current` to `target`.
void PinReassignment(const PartitionId& id, const PartitionInfo& current, const ReplicaList& target, Draft& draft);
void Unpin(const PartitionId& id, Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_OWNERS_H_
