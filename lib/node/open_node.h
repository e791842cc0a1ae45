// File: node/open_node.h
//
// Makes a node, for both Node::Create and ClusterMember::Open. node.cc defines it.
#ifndef QUORATE_NODE_OPEN_NODE_H_
#define QUORATE_NODE_OPEN_NODE_H_

#include <memory>

#include "absl/status/statusor.h"
#include "node/broker_layer.h"
#include "quorate/node.h"

namespace quorate::node {

// Sets the clock, the randomness, the files, the executors and the log sink to their defaults, where they are null.
void FillEnvironment(NodeDependencies* dependencies);

// As Node::Create. Without a `layer`, it refuses the options that need one, and its default network has no gRPC.
absl::StatusOr<std::unique_ptr<Node>> OpenNode(NodeOptions options, NodeDependencies dependencies,
                                               std::unique_ptr<BrokerLayer> layer = nullptr);

}  // namespace quorate::node

#endif  // QUORATE_NODE_OPEN_NODE_H_
