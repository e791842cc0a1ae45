// File: transport/grpc_tunnel.h
//
// An outgoing TLS connection for gRPC, which gets one end of a socket pair. gRPC's own credentials would ignore the
// protocols, the cipher suites and reloads, and hide the cause of a failed handshake. A tunnel connects once: after it
// has closed, its channel is of no use.
//
// All tunnels of the process share one thread, which ends with the last of them. Thread-safe.
#ifndef QUORATE_LIB_TRANSPORT_GRPC_TUNNEL_H_
#define QUORATE_LIB_TRANSPORT_GRPC_TUNNEL_H_

#include <memory>

#include "absl/status/status.h"
#include "net/dial.h"
#include "quorate/types.h"

namespace quorate::transport {

class GrpcTunnel {
 public:
  // Begins to connect. `*socket` is the end for gRPC, or -1 if the tunnel has failed already.
  GrpcTunnel(const Endpoint& to, net::DialOptions options, int* socket);
  ~GrpcTunnel();
  GrpcTunnel(const GrpcTunnel&) = delete;
  GrpcTunnel& operator=(const GrpcTunnel&) = delete;

  [[nodiscard]] bool closed() const;
  // The reason why no request reached the server; OK if one may have.
  [[nodiscard]] absl::Status failure() const;

 private:
  struct State;

  std::shared_ptr<net::IoThread> thread_;  // null: it couldn't be started
  const std::shared_ptr<State> state_;
};

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_GRPC_TUNNEL_H_
