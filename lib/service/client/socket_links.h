// File: service/client/socket_links.h
//
// The real connections of a ProposalClient and of a member's forwarder. Only quorate::service supplies gRPC, so that
// the callers of CreateTcp and OpenTcp don't link it.
#ifndef QUORATE_SERVICE_CLIENT_SOCKET_LINKS_H_
#define QUORATE_SERVICE_CLIENT_SOCKET_LINKS_H_

#include <memory>

#include "absl/status/statusor.h"
#include "net/io_threads.h"
#include "quorate/proposal_client.h"
#include "quorate/proposal_service.h"
#include "quorate/transport_adapters.h"
#include "service/client/client_links.h"
#include "transport/tcp_stream_client.h"

namespace quorate::service {

// The links share `thread`. One that hasn't started becomes kOverloaded.
absl::StatusOr<ClientLinks> TcpLinks(absl::StatusOr<std::shared_ptr<net::IoThread>> thread,
                                     const TcpRpcClientOptions& options,
                                     transport::StreamCaller caller = transport::StreamCaller::kClient);
// Defined in quorate::service.
ClientLinks GrpcLinks(const GrpcRpcClientOptions& options);
using MakeGrpcLinks = ClientLinks (*)(const GrpcRpcClientOptions& options);

// In these two functions, `grpc` may be null unless `options.use_grpc` is set.
absl::StatusOr<std::unique_ptr<ProposalClient>> CreateClient(ProposalClientOptions options, MakeGrpcLinks grpc);
// `options.listener` is ignored.
absl::StatusOr<std::unique_ptr<ProposalService>> CreateService(ProposalServiceOptions options, TcpListener* listener,
                                                               MakeGrpcLinks grpc);

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_CLIENT_SOCKET_LINKS_H_
