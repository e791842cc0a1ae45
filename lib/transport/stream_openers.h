// File: transport/stream_openers.h
//
// The protocols by which a hub opens streams to its peers, and the Transport that is made of them.
#ifndef QUORATE_LIB_TRANSPORT_STREAM_OPENERS_H_
#define QUORATE_LIB_TRANSPORT_STREAM_OPENERS_H_

#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "net/names.h"
#include "quorate/transport_adapters.h"
#include "transport/hub_context.h"
#include "transport/peer_stream.h"

namespace quorate::transport {

class StreamOpener {
 public:
  // After its last stream has ended, and not on a thread of its streams.
  virtual ~StreamOpener() = default;
  // Once, before Make.
  virtual absl::Status Start() = 0;
  // Only constructs: the dialer holds its lock.
  virtual std::shared_ptr<OutboundStream> Make(std::shared_ptr<PeerHub> hub, DialTarget target) = 0;
};

// In quorate::grpc.
std::unique_ptr<StreamOpener> NewGrpcStreamOpener();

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
