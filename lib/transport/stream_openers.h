// File: transport/stream_openers.h
//
// A StreamOpener opens a transport's streams to its peers, over either TCP or gRPC. NewPeerTransport builds a Transport
// from an opener.
#ifndef QUORATE_LIB_TRANSPORT_STREAM_OPENERS_H_
#define QUORATE_LIB_TRANSPORT_STREAM_OPENERS_H_

#include <functional>
#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "net/resolver.h"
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
// Returns the security settings for dialling `to`. The function must be thread-safe and must not block.
using SecurityOf = std::function<DialSecurity(const Endpoint& to)>;

class StreamOpener {
 public:
  // Destroy an opener only after its last stream has ended. Never destroy it on a thread that runs its streams.
  virtual ~StreamOpener() = default;
  // Call Start once, before Make.
  virtual absl::Status Start() = 0;
  // Constructs a stream, but must not start it. The dialer holds its lock while it calls Make.
  virtual std::shared_ptr<OutboundStream> Make(std::shared_ptr<PeerHub> hub, DialTarget target) = 0;
};

// All streams of the returned opener share one thread, "quorate-peer".
std::unique_ptr<StreamOpener> NewTcpStreamOpener(SecurityOf security_of, ExecutorFactory* executors = nullptr);
// Defined in the library quorate::grpc.
std::unique_ptr<StreamOpener> NewGrpcStreamOpener(SecurityOf security_of);

struct PeerTransportParts {
  HubOptions options = {};
  std::vector<std::shared_ptr<PeerDoor>> doors = {};  // one for each port on which peers reach this transport
  std::unique_ptr<StreamOpener> opener = {};
  net::Names* names = net::Names::System();  // the DNS resolver; must outlive the transport
};
std::unique_ptr<GrpcTransport> NewPeerTransport(PeerTransportParts parts);

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_STREAM_OPENERS_H_
