// File: node/networks.h
//
// A node's network over real sockets, with or without gRPC.
#ifndef QUORATE_NODE_NETWORKS_H_
#define QUORATE_NODE_NETWORKS_H_

#include <memory>
#include <vector>

#include "quorate/health.h"
#include "quorate/node.h"
#include "transport/stream_openers.h"

namespace quorate::node {

// What gRPC adds to the network. These are parameters, so that the cluster layer doesn't link gRPC.
struct GrpcFactories {
  absl::StatusOr<std::unique_ptr<GrpcListener>> (*listener)(GrpcListenerOptions options);
  std::unique_ptr<GrpcTransport> (*transport)(GrpcTransportOptions options);
  std::unique_ptr<quorate::transport::StreamOpener> (*opener)(quorate::transport::SecurityOf security_of);
  std::unique_ptr<RpcClient> (*client)(GrpcRpcClientOptions options);
};

// Speaks quorate's TCP protocol and Kafka's. With `grpc`, which must outlive the network, it also speaks gRPC.
std::shared_ptr<NodeNetwork> NewTcpNodeNetwork(std::shared_ptr<LogSink> log_sink, const GrpcFactories* grpc = nullptr);

// Reports a listener on real sockets that refuses connections at its limit.
std::vector<HealthProblem> ProblemsOfListener(NodeListener& listener);

}  // namespace quorate::node

#endif  // QUORATE_NODE_NETWORKS_H_
