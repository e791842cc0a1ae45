// File: node/node_ports.h
//
// The ports of a node: each listener's bound address and advertised address.
//
// Not thread-safe: the node guards it.
#ifndef QUORATE_NODE_NODE_PORTS_H_
#define QUORATE_NODE_NODE_PORTS_H_

#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "node/network_context.h"
#include "quorate/node.h"

namespace quorate::node {

struct BoundListener {
  Endpoint bound;
  std::unique_ptr<NodeListener> listener;
};

struct NodePorts {
  // Binds every port before anything else starts, so that a port in use fails without side effects.
  static absl::StatusOr<NodePorts> Bind(const NodeOptions& options, NodeNetwork* network);

  // Gives the ports their logins, and returns the network for the node's outgoing connections. It fails if the options
  // restrict access, and the network couldn't enforce that.
  absl::StatusOr<std::shared_ptr<NodeNetwork>> Configure(NetworkContext context, std::shared_ptr<NodeNetwork> network);

  // The quorum uses the first controller listener; on real sockets, all of them. A node without one only makes outgoing
  // connections.
  [[nodiscard]] std::unique_ptr<Transport> MakeTransport(const NodeOptions& options, NodeNetwork* network) const;
  // Where other members reach this one, the quorum's own listener first.
  [[nodiscard]] std::vector<Endpoint> ControllerEndpoints(const NodeOptions& options) const;
  [[nodiscard]] std::vector<BrokerEndpoint> BrokerEndpoints(const NodeOptions& options) const;

  std::vector<BoundListener> listeners;
  std::vector<Endpoint> advertised;  // one for each listener
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_NODE_PORTS_H_
