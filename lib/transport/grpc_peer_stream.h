// File: transport/grpc_peer_stream.h
//
// A peer stream carries the Raft messages between two nodes (peer_stream.h). This file implements peer streams as gRPC
// calls of /quorate.v1.Peer/Exchange. Each end of a stream reads one message at a time. The gRPC thread that read the
// message passes it to the node's transport (PeerHub), and only then starts the next read. Each end writes through an
// OutQueue, which keeps at most one write in flight. If the stream is idle, the sender's own thread starts the write.
//
// This code must never use a gRPC call after the call has finished. To ensure that, a stream always ends in the same
// order. First, the read callback sees that the call is ending, and closes the OutQueue. Next, once no write is in
// flight, the client calls RemoveHold, or the server calls Finish. Finally, gRPC runs OnDone, the last callback. So a
// call is finished exactly once, and no write can follow.
//
// Only the gRPC adapter's own files include this.
#ifndef QUORATE_LIB_TRANSPORT_GRPC_PEER_STREAM_H_
#define QUORATE_LIB_TRANSPORT_GRPC_PEER_STREAM_H_

#include <grpcpp/generic/async_generic_service.h>

#include <memory>

#include "transport/grpc_relays.h"
#include "transport/peer_door.h"

namespace quorate::transport {

// Creates an inbound stream, and returns its gRPC reactor. `door` owns the stream until the first message arrives, and
// then passes the stream to the destination node's transport. Returns null if the listener is stopping, or if too many
// streams are still waiting for their first message.
grpc::ServerGenericBidiReactor* ServeGrpcPeer(const std::shared_ptr<PeerDoor>& door,
                                              grpc::GenericCallbackServerContext* context, const GrpcCaller& caller);

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_GRPC_PEER_STREAM_H_
