// File: node/transfer/import_checks.h
//
// Finds the harm that importing one replica would do. Harm that an operator can't undo refuses the import, unless
// PartitionImport::force is set. Anything else becomes a warning.
//
// The methods block, and only one thread at a time may call them.
#ifndef QUORATE_NODE_TRANSFER_IMPORT_CHECKS_H_
#define QUORATE_NODE_TRANSFER_IMPORT_CHECKS_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "broker/journal/import/log_copy.h"
#include "config/topic_settings.h"
#include "node/transfer/stopped_node.h"
#include "quorate/partition_import.h"

namespace quorate::node {

// Returns the harm if `directory` belongs to another topic than the one that `quorate migrate` saw, or else "".
std::string HarmOfOtherTopic(const StoppedNode& node, const LocalReplica& replica, const std::string& directory);

class ImportChecks {
 public:
  // The arguments must outlive this object.
  ImportChecks(const StoppedNode& node, const LocalReplica& replica, const PartitionImport& job);

  // Call it before the log is copied.
  absl::Status CheckTarget();
  // Call it before the copy becomes the replica's log.
  absl::Status CheckCopy(const journal::CopiedLog& copy, bool has_open_transaction);
  [[nodiscard]] const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  absl::Status RefuseUnlessForced(const std::string& harm);
  void WarnOfMissingRecords(const journal::CopiedLog& copy);
  void WarnOfRetention(const journal::CopiedLog& copy);

  const StoppedNode& node_;
  const LocalReplica& replica_;
  const PartitionImport& job_;
  config::TopicSettings settings_;
  std::vector<std::string> warnings_;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_TRANSFER_IMPORT_CHECKS_H_
