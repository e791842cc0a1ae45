// File: node/first_format.h
//
// Formats the directories of a node that has never run (NodeOptions::format_if_empty).
//
// FormatIfEmpty blocks. Any thread may call it.
#ifndef QUORATE_NODE_FIRST_FORMAT_H_
#define QUORATE_NODE_FIRST_FORMAT_H_

#include "absl/status/status.h"
#include "quorate/node.h"

namespace quorate::node {

// Formats nothing if any of the node's directories has been used before. In that case, a missing directory means an
// unmounted or lost disk. The node reports that error when it opens the directory. The caller must already have
// replaced the unset fields of `dependencies` with their defaults.
absl::Status FormatIfEmpty(const NodeOptions& options, const NodeDependencies& dependencies);

}  // namespace quorate::node

#endif  // QUORATE_NODE_FIRST_FORMAT_H_
