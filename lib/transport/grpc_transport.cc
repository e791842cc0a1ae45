// The transport over gRPC; everything happens in PeerHub.
#include <memory>
#include <utility>

#include "quorate/transport_adapters.h"
#include "transport/stream_openers.h"
#include "transport/tcp_listener.h"

namespace quorate {

std::unique_ptr<GrpcTransport> NewGrpcTransport(GrpcTransportOptions options) {
  transport::PeerTransportParts parts = transport::PartsOf(transport::HubOptionsOf(options), options.listener);
  parts.opener = transport::NewGrpcStreamOpener(transport::DialWith(options.tls, options.listener, &parts));
  return transport::NewPeerTransport(std::move(parts));
}

}  // namespace quorate
