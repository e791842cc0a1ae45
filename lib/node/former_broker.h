// File: node/former_broker.h
//
// Refuses the start of a node that has lost the role broker while partitions still count on its replicas. They would
// stay under-replicated or offline, and health could only ask for a node that already runs.
#ifndef QUORATE_NODE_FORMER_BROKER_H_
#define QUORATE_NODE_FORMER_BROKER_H_

#include "absl/status/status.h"
#include "quorate/file_system.h"
#include "quorate/node_options.h"

namespace quorate::node {

// Call it before the metadata directory is opened. It blocks while it reads a former broker's metadata.
absl::Status CheckLeavesNoReplicas(const NodeOptions& options, FileSystem* files);

}  // namespace quorate::node

#endif  // QUORATE_NODE_FORMER_BROKER_H_
