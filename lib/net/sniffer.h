// File: net/sniffer.h
//
// Identifies a connection's protocol by its first bytes. A new protocol needs a WireProtocol value here and a handler
// in the accept loop.
//
// A Kafka request begins with a four-byte length and a two-byte API key. Text and TLS can't be mistaken for a Kafka
// request, because their first four bytes, read as a length, would give 350 MiB or more.
//
// The functions depend only on the bytes received so far, so any thread may call them.
#ifndef QUORATE_NET_SNIFFER_H_
#define QUORATE_NET_SNIFFER_H_

#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"

namespace quorate::net {

enum class WireProtocol : uint8_t {
  kUndecided,  // the bytes so far fit several protocols, so the caller must read more
  kHttp2,      // the client preface of HTTP/2 (RFC 9113, section 3.4): gRPC
  kKafka,      // a request of Kafka's protocol
  kTcp,        // the preamble of quorate's own protocol between nodes (lib/transport/tcp_frames.h)
  kHttp1,      // a request line of HTTP/1: a browser or curl on the wrong port
  kTls,        // a TLS ClientHello
  kUnknown,    // no supported protocol
};

// This many bytes always suffice to decide.
inline constexpr size_t kSniffBytesMax = 24;

inline constexpr absl::string_view kHttp2Preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

// The first bytes of quorate's own TCP protocol. One more byte (TcpPurpose) completes the preamble. Older releases
// don't know this protocol, and close the connection as soon as they see the first byte.
inline constexpr absl::string_view kTcpPreamble = "\x89QUORUM";

WireProtocol Sniff(absl::string_view first_bytes);
absl::string_view ToString(WireProtocol protocol);

}  // namespace quorate::net

#endif  // QUORATE_NET_SNIFFER_H_
