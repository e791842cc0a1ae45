// File: net/sniffer.h
//
// Tells protocols apart by the first bytes of a connection. This is where a port that speaks several protocols
// branches: a further one is one more enumerator here and one more consumer in the accept loop.
//
// Kafka's begins with four bytes of length and two of an API's number. No text and no TLS can look like that: taken as
// a length, their first four bytes are 350 MiB and more.
//
// Pure functions of the bytes so far; any thread.
#ifndef QUORATE_NET_SNIFFER_H_
#define QUORATE_NET_SNIFFER_H_

#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"

namespace quorate::net {

enum class WireProtocol : uint8_t {
  kUndecided,  // what is there fits more than one protocol: read on
  kHttp2,      // the client preface of HTTP/2 (RFC 9113, section 3.4): gRPC
  kKafka,      // a request of Kafka's protocol
  kTcp,        // the preamble of quorate's own protocol between nodes (lib/transport/tcp_frames.h)
  kHttp1,      // a request line of HTTP/1: a browser or curl on the wrong port
  kTls,        // a TLS ClientHello
  kUnknown,    // nothing that we speak
};

// No more than this is ever needed to decide.
inline constexpr size_t kSniffBytesMax = 24;

// One more byte completes the preamble. Its first byte makes releases without this protocol close the connection at
// once.
inline constexpr absl::string_view kTcpPreamble = "\x89QUORUM";

WireProtocol Sniff(absl::string_view first_bytes);
absl::string_view ToString(WireProtocol protocol);

}  // namespace quorate::net

#endif  // QUORATE_NET_SNIFFER_H_
