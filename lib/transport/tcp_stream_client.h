// File: transport/tcp_stream_client.h
//
// The ByteStreamClient for quorate's own TCP protocol.
#ifndef QUORATE_LIB_TRANSPORT_TCP_STREAM_CLIENT_H_
#define QUORATE_LIB_TRANSPORT_TCP_STREAM_CLIENT_H_

#include <memory>

#include "net/io_threads.h"
#include "transport/byte_stream.h"
#include "transport/stream_openers.h"

namespace quorate::transport {

// If a server declines the stream (tcp_negotiation.h), `fallback` carries it, unnoticed by its handler. That is safe,
// because nothing has been sent yet. `fallback` may be null, and must be as secure as `security`. It must not call a
// handler from inside Open or Write. Don't destroy the client on `thread`.
std::unique_ptr<ByteStreamClient> NewTcpStreamClient(std::shared_ptr<net::IoThread> thread, DialSecurity security,
                                                     std::unique_ptr<ByteStreamClient> fallback);

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_TCP_STREAM_CLIENT_H_
