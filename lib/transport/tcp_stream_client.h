// File: transport/tcp_stream_client.h
//
// The ByteStreamClient for quorate's own TCP protocol.
#ifndef QUORATE_LIB_TRANSPORT_TCP_STREAM_CLIENT_H_
#define QUORATE_LIB_TRANSPORT_TCP_STREAM_CLIENT_H_

#include <cstdint>
#include <memory>

#include "net/io_threads.h"
#include "transport/byte_stream.h"
#include "transport/stream_openers.h"

namespace quorate::transport {

// A full port still takes a node's stream.
enum class StreamCaller : uint8_t { kClient, kNode };

// Don't destroy the client on `thread`.
std::unique_ptr<ByteStreamClient> NewTcpStreamClient(std::shared_ptr<net::IoThread> thread, DialSecurity security,
                                                     StreamCaller caller = StreamCaller::kClient);

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_TCP_STREAM_CLIENT_H_
