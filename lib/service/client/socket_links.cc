#include "service/client/socket_links.h"

#include <utility>

#include "net/tls_context.h"
#include "quorate/status.h"
#include "transport/tcp_rpc_client.h"

namespace quorate::service {
namespace {

// Every client asks every server. Connections that stayed would fill the ports, and keep the streams from a new leader.
constexpr absl::Duration kPollIdleMax = absl::Seconds(1);

}  // namespace

absl::StatusOr<ClientLinks> TcpLinks(absl::StatusOr<std::shared_ptr<net::IoThread>> thread,
                                     const TcpRpcClientOptions& options, transport::StreamCaller caller) {
  if (!thread.ok()) return MakeError(Reason::kOverloaded, Outcome::kNotApplied, thread.status().message());
  const transport::DialSecurity security{.tls = net::TlsContext::Of(options.tls)};
  ClientLinks links;
  const auto make_rpc = [io = *thread, options, security](absl::Duration idle_max) {
    return transport::NewTcpRpcClientOn(io, options, security, idle_max);
  };
  links.make_rpc = [make_rpc] { return make_rpc(absl::InfiniteDuration()); };
  links.make_poll_rpc = [make_rpc] { return make_rpc(kPollIdleMax); };
  links.make_streams = [io = *thread, security, caller](Executor* /*executor*/) {
    return transport::NewTcpStreamClient(io, security, caller);
  };
  return links;
}

}  // namespace quorate::service
