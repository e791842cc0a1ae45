// File: node/transfer/stopped_node.h
//
// Opens the metadata and the records of a node that isn't running, for an import or an export. The node's directories
// stay locked while the object lives.
//
// The methods block, and only one thread at a time may call them.
#ifndef QUORATE_NODE_TRANSFER_STOPPED_NODE_H_
#define QUORATE_NODE_TRANSFER_STOPPED_NODE_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "broker/journal/journal.h"
#include "node/log_dirs.h"
#include "quorate/metadata.h"
#include "quorate/node_options.h"
#include "quorate/storage_adapters.h"

namespace quorate::node {

struct LocalReplica {
  std::string topic;
  std::string name;  // such as "orders-3"
  journal::PartitionKey key;
  PartitionInfo info;  // from the metadata that the node had when it stopped
};

class StoppedNode {
 public:
  // `files` and `log_sink` may be null.
  StoppedNode(NodeOptions options, FileSystem* files, std::shared_ptr<LogSink> log_sink);

  // Call it first. Fails with kInUse if the node is running.
  absl::Status OpenMetadata();
  // Fails unless the partition exists, and has a replica on this node.
  [[nodiscard]] absl::StatusOr<LocalReplica> FindReplica(const std::string& topic, int32_t partition) const;
  // Fails if `path` lies in this node's log.dirs. The message is `path` and `complaint`.
  [[nodiscard]] absl::Status CheckOutside(const std::string& path, absl::string_view complaint) const;

  // A successful OpenJournal needs a CloseJournal, even after a failure in between.
  absl::Status OpenJournal();
  absl::Status CloseJournal();

  [[nodiscard]] const NodeOptions& options() const { return options_; }
  [[nodiscard]] FileSystem* files() const { return files_; }
  [[nodiscard]] const MetadataImage& image() const { return *image_; }
  [[nodiscard]] journal::Journal* journal() const { return records_.journal.get(); }

 private:
  NodeOptions options_;
  FileSystem* const files_;
  const std::shared_ptr<LogSink> log_sink_;
  std::unique_ptr<DataDirectory> directory_;
  MetadataImagePtr image_;
  RecordsDirectory records_;
};

// Makes a call of the journal, and returns its result.
absl::Status AwaitJournal(absl::FunctionRef<void(journal::Journal::Done)> call);

// Returns true if a running Kafka broker has `log_dir` among its log.dirs.
bool IsKafkaRunning(FileSystem* files, const std::string& log_dir);

// Returns a text such as "1, 3".
std::string BrokerIdsText(const ReplicaList& brokers);

}  // namespace quorate::node

#endif  // QUORATE_NODE_TRANSFER_STOPPED_NODE_H_
