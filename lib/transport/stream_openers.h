// File: transport/stream_openers.h
//
// The protocols by which a hub opens streams to its peers, and the Transport that is made of them.
#ifndef QUORATE_LIB_TRANSPORT_STREAM_OPENERS_H_
#define QUORATE_LIB_TRANSPORT_STREAM_OPENERS_H_

#include <functional>
#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "net/names.h"
#include "quorate/tls.h"
#include "quorate/transport_adapters.h"
#include "transport/hub_context.h"
#include "transport/peer_stream.h"

namespace quorate::security {
class SaslLogin;
}  // namespace quorate::security

namespace quorate::transport {

// The TLS context and the SASL login of outgoing connections. Each may be null.
struct DialSecurity {
  std::shared_ptr<net::TlsContext> tls = {};
  std::shared_ptr<const security::SaslLogin> login = {};
};
// Thread-safe, and doesn't block.
using SecurityOf = std::function<DialSecurity(const Endpoint& to)>;

class StreamOpener {
 public:
  // Destroy it after its last stream has ended, and not on a thread of its streams.
  virtual ~StreamOpener() = default;
  // Once, before Make.
  virtual absl::Status Start() = 0;
  // Only constructs the stream, because the dialer holds its lock.
  virtual std::shared_ptr<OutboundStream> Make(std::shared_ptr<PeerHub> hub, DialTarget target) = 0;
};

// Its streams share one thread, "quorate-peer".
std::unique_ptr<StreamOpener> NewTcpStreamOpener(SecurityOf security_of);
// In quorate::grpc.
std::unique_ptr<StreamOpener> NewGrpcStreamOpener(SecurityOf security_of);

struct PeerTransportParts {
  HubOptions options = {};
  std::vector<std::shared_ptr<PeerDoor>> doors = {};  // of the ports on which peers reach this transport
  std::unique_ptr<StreamOpener> opener = {};
  // Tried at once when a peer declines the opener's protocol; every later attempt begins with the opener again.
  std::unique_ptr<StreamOpener> fallback = {};
  net::Names* names = net::Names::System();  // outlives the transport
};
std::unique_ptr<GrpcTransport> NewPeerTransport(PeerTransportParts parts);

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_STREAM_OPENERS_H_
