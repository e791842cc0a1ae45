// File: node/transfer/replica_importer.h
//
// Imports partition directories of a Kafka broker into a stopped node's replicas, one at a time. It picks each
// replica's data directory, and refuses or warns if the import would do harm. After a crash, a replica is complete or
// empty.
//
// A partition that waits for its import (quorate/migration.h) keeps Kafka's leader epochs. Any other partition has used
// low epochs itself, so its imported batches get epoch 0.
//
// The methods block, and only one thread at a time may call them.
#ifndef QUORATE_NODE_TRANSFER_REPLICA_IMPORTER_H_
#define QUORATE_NODE_TRANSFER_REPLICA_IMPORTER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/journal/import/log_copy.h"
#include "node/transfer/stopped_node.h"
#include "quorate/partition_import.h"

namespace quorate::node {

class ReplicaImporter {
 public:
  // The node's journal must stay open while this object is used.
  explicit ReplicaImporter(const StoppedNode* node);

  // Returns the end of the replica's log, or nullopt if the replica has neither had records nor an import.
  [[nodiscard]] std::optional<Offset> EndOf(const LocalReplica& replica) const;
  // Uses `directory`, `on_progress` and `force` of `job`. Call it at most once for each replica.
  absl::StatusOr<ImportedPartition> Import(const LocalReplica& replica, const PartitionImport& job);

 private:
  struct Disk {
    std::string path;
    uint64_t bytes = 0;
    size_t partitions = 0;
  };
  struct StoredReplica {
    size_t disk = 0;
    Offset end;
    bool has_epoch = false;
  };

  [[nodiscard]] absl::StatusOr<size_t> ChooseDisk(const LocalReplica& replica, uint64_t bytes) const;
  absl::Status Install(const LocalReplica& replica, size_t disk, const journal::CopiedLog& copy);

  const StoppedNode& node_;
  std::vector<Disk> disks_;
  std::map<journal::PartitionKey, StoredReplica> stored_;  // as they were before the first import
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_TRANSFER_REPLICA_IMPORTER_H_
