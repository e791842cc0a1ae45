// File: node/kafka_partition.h
//
// Copies a partition's log into the log directory of a stopped Kafka broker. The copy includes Kafka's
// transaction state: a .txnindex file for each segment that holds an abort marker, and a producer snapshot that lists
// the open transactions. Without these files, Kafka would serve the records of aborted and open transactions as
// committed.
//
// WriteKafkaPartition blocks. Any thread may call it.
#ifndef QUORATE_NODE_KAFKA_PARTITION_H_
#define QUORATE_NODE_KAFKA_PARTITION_H_

#include <string>

#include "absl/status/statusor.h"
#include "journal/journal.h"
#include "quorate/partition_import.h"

namespace quorate::node {

// `from` is the source directory of `partition`. All of the partition's batches must already have been moved from the
// journal (the write-ahead log) into the segments in `from`. `job.files` must be set, and `job.directory` must be the
// destination's absolute path.
absl::StatusOr<ExportedPartition> WriteKafkaPartition(const std::string& from, const journal::KnownPartition& partition,
                                                      const PartitionExport& job);

}  // namespace quorate::node

#endif  // QUORATE_NODE_KAFKA_PARTITION_H_
