// File: node/instance_port.h
//
// Connects a member's Raft groups and its calls by key to the node's inter-broker listener.
//
// Used by the starting thread only.
#ifndef QUORATE_NODE_INSTANCE_PORT_H_
#define QUORATE_NODE_INSTANCE_PORT_H_

#include <functional>
#include <memory>
#include <string>

#include "cluster/health/monitor/member_parts.h"
#include "cluster/requests/requests.h"
#include "node/node_ports.h"

namespace quorate::node {

raft_topics::Plane* RaftPlaneIn(const NodeDependencies& dependencies);  // null if the node has no Raft groups
// The name of that listener, or empty if the node has neither groups nor calls.
std::string InstanceListener(const NodeOptions& options, const NodeDependencies& dependencies);
// As NodePorts::Bind. Raft groups get the port of their last run again if any free one will do.
absl::StatusOr<NodePorts> BindPorts(const NodeOptions& options, const NodeDependencies& dependencies);

struct InstanceParts {
  const NodePorts* ports = nullptr;
  requests::Requests* requests = nullptr;
  std::function<void(absl::Status)> halt = {};
  InstancePort port = {};  // with `access` and `run_callback`
};
// Opens the plane, and calls MemberParts::serve_calls. Blocks while the groups' log is recovered.
absl::Status OpenInstancePort(const NodeOptions& options, const NodeDependencies& dependencies, InstanceParts parts);

}  // namespace quorate::node

#endif  // QUORATE_NODE_INSTANCE_PORT_H_
