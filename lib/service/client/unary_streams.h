// File: service/client/unary_streams.h
//
// Stands in for a stream of proposals where a program without gRPC meets a server of release 1.0. That release serves
// the stream only over gRPC, but the unary methods also over TCP. So each proposal and each read becomes a call.
//
// A unary call can't name a proposer. A forwarded proposal that names one is refused, because the leader would
// otherwise authorize it as the forwarding member's own.
#ifndef QUORATE_SERVICE_CLIENT_UNARY_STREAMS_H_
#define QUORATE_SERVICE_CLIENT_UNARY_STREAMS_H_

#include <memory>

#include "quorate/environment.h"
#include "quorate/transport.h"
#include "transport/byte_stream.h"

namespace quorate::service {

// `rpc` must run its callbacks on `thread`. Unlike other clients, this one must outlive its streams.
std::unique_ptr<transport::ByteStreamClient> NewUnaryStreams(Executor* thread, std::unique_ptr<RpcClient> rpc);

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_CLIENT_UNARY_STREAMS_H_
