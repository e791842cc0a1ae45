// The transport over gRPC; everything happens in PeerHub.
#include <memory>
#include <utility>

#include "quorate/transport_adapters.h"
#include "transport/grpc_listener.h"
#include "transport/stream_openers.h"

namespace quorate {

std::unique_ptr<GrpcTransport> NewGrpcTransport(GrpcTransportOptions options) {
  transport::PeerTransportParts parts;
  parts.options = transport::HubOptionsOf(options);
  // GrpcListener::Create is the only maker of listeners, so this is what it is.
  if (options.listener != nullptr) parts.doors = {static_cast<transport::GrpcListenerImpl*>(options.listener)->door()};
  parts.opener = transport::NewGrpcStreamOpener();
  return transport::NewPeerTransport(std::move(parts));
}

}  // namespace quorate
