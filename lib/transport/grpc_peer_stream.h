// File: transport/grpc_peer_stream.h
//
// Implements peer streams (peer_stream.h) as gRPC calls of /quorate.v1.Peer/Exchange. Each end of a stream reads one
// message at a time. The gRPC thread that read the message passes it to the PeerHub, and only then starts the next
// read. Each end writes through an OutQueue. If the stream is idle, the sender's own thread starts the write.
//
// This code must not use a gRPC call that has finished. A reactor's last callback is OnDone, which gRPC runs only after
// the call has ended and nothing is outstanding. Only the read path detects that the call is ending. The read path then
// closes the OutQueue. Once no write is in flight, the client calls RemoveHold, and the server calls Finish. So a call
// is finished exactly once, and no write can follow.
//
// Only the gRPC adapter's own files include this.
#ifndef QUORATE_LIB_TRANSPORT_GRPC_PEER_STREAM_H_
#define QUORATE_LIB_TRANSPORT_GRPC_PEER_STREAM_H_

#include <grpcpp/generic/async_generic_service.h>

#include <memory>

#include "transport/grpc_relays.h"
#include "transport/peer_door.h"

namespace quorate::transport {

// Returns the reactor of a new stream. `door` owns the stream. Returns null if too many streams are still waiting for
// their first message, or if the listener is stopping.
grpc::ServerGenericBidiReactor* ServeGrpcPeer(const std::shared_ptr<PeerDoor>& door,
                                              grpc::GenericCallbackServerContext* context, const GrpcCaller& caller);

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_GRPC_PEER_STREAM_H_
