// File: node/kafka_partition.h
//
// Copies a partition's log into its directory on a stopped Kafka broker. It also writes Kafka's transaction state: a
// .txnindex for each segment with an abort marker, and a producer snapshot with the open transactions. Without them,
// Kafka would serve the records of aborted and open transactions as committed.
//
// Calls block, and any thread may make them.
#ifndef QUORATE_NODE_KAFKA_PARTITION_H_
#define QUORATE_NODE_KAFKA_PARTITION_H_

#include <string>

#include "absl/status/statusor.h"
#include "journal/journal.h"
#include "quorate/partition_import.h"

namespace quorate::node {

// `from` is the directory of `partition`; the journal must have written all its batches there. `job` must have a file
// system, and the absolute path of the destination.
absl::StatusOr<ExportedPartition> WriteKafkaPartition(const std::string& from, const journal::KnownPartition& partition,
                                                      const PartitionExport& job);

}  // namespace quorate::node

#endif  // QUORATE_NODE_KAFKA_PARTITION_H_
