// File: service/client/socket_links.h
//
// The real connections of a ProposalClient and of a member's forwarder. They speak the TCP protocol, and share one
// thread. Only quorate::service supplies gRPC, so that the callers of CreateTcp and OpenTcp don't link it.
#ifndef QUORATE_SERVICE_CLIENT_SOCKET_LINKS_H_
#define QUORATE_SERVICE_CLIENT_SOCKET_LINKS_H_

#include <memory>
#include <optional>

#include "absl/status/statusor.h"
#include "net/io_threads.h"
#include "quorate/proposal_client.h"
#include "quorate/proposal_service.h"
#include "quorate/transport_adapters.h"
#include "service/client/client_links.h"
#include "transport/tcp_stream_client.h"

namespace quorate::service {

// Makes the connections to a server that declines the TCP protocol.
struct GrpcLinks {
  std::unique_ptr<transport::ByteStreamClient> (*streams)(Executor* executor, const std::optional<TlsOptions>& tls);
  std::unique_ptr<RpcClient> (*rpc)(GrpcRpcClientOptions options);
};
// Defined in quorate::service.
const GrpcLinks* WithGrpc();

// `grpc` may be null in these functions. A declined stream then fails. A thread that hasn't started
// becomes kOverloaded.
absl::StatusOr<ClientLinks> SocketLinks(absl::StatusOr<std::shared_ptr<net::IoThread>> thread,
                                        const TcpRpcClientOptions& options, const GrpcLinks* grpc,
                                        transport::StreamCaller caller = transport::StreamCaller::kClient);
absl::StatusOr<std::unique_ptr<ProposalClient>> CreateClient(ProposalClientOptions options, const GrpcLinks* grpc);
// `options.listener` is ignored.
absl::StatusOr<std::unique_ptr<ProposalService>> CreateService(ProposalServiceOptions options, TcpListener* listener,
                                                               const GrpcLinks* grpc);

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_CLIENT_SOCKET_LINKS_H_
