// File: quorate/partition_import.h
//
// Imports a partition's records from a Kafka broker's directory, while both that broker and this node are stopped.
// `quorate storage import-partition` (docs/manual/cli.md) calls ImportPartition. ImportLogDirs, below, imports a whole
// broker, and ExportPartition copies a partition to Kafka.
//
//   PartitionImport import;
//   import.directory = "/var/lib/kafka/orders-0";
//   import.topic = "orders";
//   absl::StatusOr<ImportedPartition> done = ImportPartition(options, import);
//
// First create the topic in the quorate cluster, and run this node until it knows the topic. The node must have an
// empty replica of the partition. The import copies and checks every batch, and doesn't change the source directory.
// After a crash the partition has either all of the records or none. The records keep their offsets and timestamps.
// Records that are appended later get this cluster's leader epochs.
//
// A topic that waits for its import (quorate/migration.h) keeps Kafka's leader epochs, and its replicas may differ. For
// any other topic, import the same directory on every replica's node before you start any of those nodes. Otherwise the
// replicas may never agree, or an empty replica might become the leader. In such a topic, all imported batches get
// leader epoch 0.
//
// A segment may end in bytes that are no records, because its file was preallocated or reused. The import drops that
// tail, unless the next segment or Kafka's high watermark shows that records belong there.
#ifndef QUORATE_PARTITION_IMPORT_H_
#define QUORATE_PARTITION_IMPORT_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "quorate/environment.h"
#include "quorate/file_system.h"
#include "quorate/log_sink.h"
#include "quorate/node_options.h"
#include "quorate/types.h"

namespace quorate {

struct PartitionImport {
  std::string directory;  // the partition's directory in the Kafka broker's log.dirs
  std::string topic;      // the destination in this cluster
  int32_t partition = 0;
  // Called periodically on the calling thread, with the number of bytes copied so far and the total number to copy.
  std::function<void(uint64_t bytes, uint64_t all)> on_progress = {};

  FileSystem* files = nullptr;             // null means PosixFileSystem()
  std::shared_ptr<LogSink> log_sink = {};  // null means NullLogSink()
  // Warns instead of refusing an internal topic, or a replicated log that ends above Kafka's high watermark. The
  // source may also be a copy of a quorate node. One beside the journal of a node that wasn't stopped gracefully needs
  // this flag too.
  bool force = false;
};

struct ImportedPartition {
  Offset start;
  Offset end;
  uint64_t batches = 0;
  uint64_t bytes = 0;
  std::vector<NodeId> other_replicas;      // the partition's other brokers, which need the same import
  std::vector<std::string> warnings = {};  // reasons why the records may differ from those that Kafka served
  bool has_kafkas_epochs = false;          // true if the topic waited for its import
};

// Blocks until everything is on disk. `options` are the node's options. Fails with kInUse if the node is running. Fails
// with kInvalidArgument if the source can't be imported, or if this partition can't receive it. Fails with kCorruption
// if a file is damaged; the message names the file and the byte position.
absl::StatusOr<ImportedPartition> ImportPartition(const NodeOptions& options, const PartitionImport& import);

struct LogDirsImport {
  std::vector<std::string> directories = {};  // the log.dirs of the stopped Kafka broker that this node replaces
  // The other fields are those of PartitionImport. The progress covers all partitions.
  std::function<void(uint64_t bytes, uint64_t all)> on_progress = {};
  FileSystem* files = nullptr;
  std::shared_ptr<LogSink> log_sink = {};
};

// Partitions have names such as "orders-3". The node's import is complete if `failed` and `missing` are empty.
struct ImportedLogDirs {
  std::map<std::string, ImportedPartition> imported = {};
  uint64_t imported_before = 0;  // the number of partitions that an earlier call has imported
  std::map<std::string, absl::Status> failed = {};
  std::vector<std::string> missing = {};  // they wait on this node, but the directories lack them
  std::vector<std::string> skipped = {};  // the directories have them, but they don't wait on this node
};

// Imports every partition that waits on this node (quorate/migration.h), and spreads them over the node's log.dirs by
// size. The call blocks. After a failure or a crash, another call imports the rest. Fails with kInUse if the node or
// the Kafka broker is running, and with kInvalidArgument if the directories don't fit this node.
absl::StatusOr<ImportedLogDirs> ImportLogDirs(const NodeOptions& options, const LogDirsImport& import);

// An export copies a partition from this cluster to Kafka. It takes the same fields as an import, with source and
// destination swapped. `directory` must be a partition directory of an empty Kafka topic.
using PartitionExport = PartitionImport;

struct ExportedPartition {
  Offset start;
  Offset end;
  uint64_t aborted_transactions = 0;
  uint64_t open_transactions = 0;          // these transactions stay open in Kafka until an operator aborts them
  std::vector<std::string> warnings = {};  // reasons why the export may lack acknowledged records
};

// Copies this node's replica to a stopped Kafka broker, and writes Kafka's indexes of aborted transactions. The call
// blocks, and fails with the same errors as ImportPartition. It also fails with kInUse if the Kafka broker is running.
absl::StatusOr<ExportedPartition> ExportPartition(const NodeOptions& options, const PartitionExport& job);

}  // namespace quorate

#endif  // QUORATE_PARTITION_IMPORT_H_
