// File: controller/imports.h
//
// The controller's rules for partitions that wait for an import (quorate/migration.h). Such a partition begins without
// a leader and without an ISR, so its replicas' log reports decide the first election (unclean_recovery.h). A broker
// reports only a log that it has imported.
//
// Pure functions.
#ifndef QUORATE_CONTROLLER_IMPORTS_H_
#define QUORATE_CONTROLLER_IMPORTS_H_

#include <cstdint>
#include <optional>

#include "absl/status/statusor.h"
#include "controller/partition_change.h"
#include "controller/requests.h"
#include "quorate/metadata.h"

namespace quorate::controller {

// Returns the value of kImportLeaderEpochKey, or nullopt for an ordinary topic.
absl::StatusOr<std::optional<int32_t>> ImportEpochOf(const CreateTopicsRequest::Topic& topic);

// Checks kImportTopicIdKey among a topic's `values`, and removes it, because it is no setting.
absl::Status TakeImportTopicId(ConfigMap& values);

// Makes a new partition wait for its import.
void AwaitImport(int32_t leader_epoch, PartitionInfo& partition);

// Returns true if the partition must stay as it is. Only the log reports or an operator's unclean election end the
// wait. Any other election could pick a replica that is still empty.
bool KeepsAwaitingImport(const PartitionInfo& current, const PartitionTarget& target);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_IMPORTS_H_
