#include "service/client/socket_links.h"

#include <utility>

#include "net/tls_context.h"
#include "quorate/status.h"
#include "service/client/unary_streams.h"
#include "transport/tcp_rpc_client.h"
#include "transport/tcp_stream_client.h"

namespace quorate::service {

absl::StatusOr<ClientLinks> SocketLinks(absl::StatusOr<std::shared_ptr<net::IoThread>> thread,
                                        const TcpRpcClientOptions& options, const GrpcLinks* grpc) {
  if (!thread.ok()) return MakeError(Reason::kOverloaded, Outcome::kNotApplied, thread.status().message());
  const transport::DialSecurity security{.tls = net::TlsContext::Of(options.tls)};
  ClientLinks links;
  links.make_rpc = [io = *thread, options, security, grpc] {
    return transport::NewTcpRpcClientOn(io, options, security, grpc == nullptr ? nullptr : grpc->rpc(options));
  };
  links.make_streams = [io = *thread, tls = options.tls, security, grpc, rpc = links.make_rpc](Executor* executor) {
    return transport::NewTcpStreamClient(
        io, security, grpc == nullptr ? NewUnaryStreams(io.get(), rpc()) : grpc->streams(executor, tls));
  };
  return links;
}

}  // namespace quorate::service
