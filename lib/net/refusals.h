// File: net/refusals.h
//
// Refusals for a client that speaks another protocol than the port. Each is in the client's own protocol, so that its
// user sees the reason instead of a broken connection.
#ifndef QUORATE_NET_REFUSALS_H_
#define QUORATE_NET_REFUSALS_H_

#include "absl/strings/string_view.h"

namespace quorate::net {

// The body ends with the connection.
inline constexpr absl::string_view kHttp1Refusal =
    "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n"
    "This is the gRPC port of a quorate node; it doesn't speak HTTP/1. Use the quorate command-line tools, a gRPC "
    "client or, where the node is a broker, a Kafka client.\n";

// A fatal alert, handshake_failure (RFC 8446, section 6). Kafka's clients report that at once, whereas they keep
// retrying a connection that just breaks.
inline constexpr absl::string_view kTlsRefusal("\x15\x03\x01\x00\x02\x02\x28", 7);

}  // namespace quorate::net

#endif  // QUORATE_NET_REFUSALS_H_
