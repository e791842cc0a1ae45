// File: transport/grpc_peer_stream.h
//
// Peer streams (peer_stream.h) as calls of /quorate.v1.Peer/Exchange. Both ends read one message at a time, on whatever
// thread gRPC read it, and hand it to the hub there; the next read starts after that. Both write through an OutQueue,
// from the sender's own thread when the stream is idle.
//
// Ends, and why nothing is called on a dead call: a reactor's last callback is OnDone, and gRPC gives it only after
// the call ended and nothing is outstanding. Reading is the only place that notices the end. It closes the OutQueue,
// whose last user then releases the hold (client) or calls Finish (server); so both happen once, and never while
// a write is about to begin.
//
// Only the gRPC adapter's own files include this.
#ifndef QUORATE_LIB_TRANSPORT_GRPC_PEER_STREAM_H_
#define QUORATE_LIB_TRANSPORT_GRPC_PEER_STREAM_H_

#include <grpcpp/generic/async_generic_service.h>

#include <memory>

#include "transport/grpc_relays.h"
#include "transport/peer_door.h"

namespace quorate::transport {

// The reactor of a new stream, which `door` owns. Null: too many wait there, or the listener stops.
grpc::ServerGenericBidiReactor* ServeGrpcPeer(const std::shared_ptr<PeerDoor>& door,
                                              grpc::GenericCallbackServerContext* context, const GrpcCaller& caller);

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_GRPC_PEER_STREAM_H_
