#include "net/sniffer.h"

#include <algorithm>

#include "absl/strings/match.h"

namespace quorate::net {
namespace {

static_assert(kHttp2Preface.size() == kSniffBytesMax);
constexpr absl::string_view kHttp1Methods[] = {"GET ",     "POST ",    "PUT ",   "HEAD ", "DELETE ",
                                               "OPTIONS ", "CONNECT ", "PATCH ", "TRACE "};
constexpr char kTlsHandshakeRecord = 0x16;
constexpr char kTlsMajorVersion = 0x03;
// A first request is small: its length leaves the upper byte, or nearly all of it, empty. Below eight bytes there is no
// room for a header. APIs' numbers are below 256.
constexpr uint8_t kKafkaLengthTopMax = 0x0f;
constexpr uint32_t kKafkaLengthMin = 8;
constexpr size_t kKafkaDecisive = 5;

// Whether what is there agrees with `pattern` as far as both go.
bool AgreesSoFar(absl::string_view bytes, absl::string_view pattern) {
  const size_t n = std::min(bytes.size(), pattern.size());
  return bytes.substr(0, n) == pattern.substr(0, n);
}

bool IsKafka(absl::string_view bytes) {
  const auto byte = [bytes](size_t i) { return static_cast<uint32_t>(static_cast<uint8_t>(bytes[i])); };
  const uint32_t length = byte(0) << 24 | byte(1) << 16 | byte(2) << 8 | byte(3);
  return length >= kKafkaLengthMin && byte(4) == 0;
}

}  // namespace

WireProtocol Sniff(absl::string_view first_bytes) {
  if (first_bytes.empty()) return WireProtocol::kUndecided;
  if (AgreesSoFar(first_bytes, kHttp2Preface)) {
    return first_bytes.size() >= kHttp2Preface.size() ? WireProtocol::kHttp2 : WireProtocol::kUndecided;
  }
  if (AgreesSoFar(first_bytes, kTcpPreamble)) {
    return first_bytes.size() > kTcpPreamble.size() ? WireProtocol::kTcp : WireProtocol::kUndecided;
  }
  for (const absl::string_view method : kHttp1Methods) {
    if (!AgreesSoFar(first_bytes, method)) continue;
    return first_bytes.size() >= method.size() ? WireProtocol::kHttp1 : WireProtocol::kUndecided;
  }
  if (first_bytes[0] == kTlsHandshakeRecord) {
    if (first_bytes.size() == 1) return WireProtocol::kUndecided;
    return first_bytes[1] == kTlsMajorVersion ? WireProtocol::kTls : WireProtocol::kUnknown;
  }
  if (static_cast<uint8_t>(first_bytes[0]) <= kKafkaLengthTopMax) {
    if (first_bytes.size() < kKafkaDecisive) return WireProtocol::kUndecided;
    return IsKafka(first_bytes) ? WireProtocol::kKafka : WireProtocol::kUnknown;
  }
  return WireProtocol::kUnknown;
}

absl::string_view ToString(WireProtocol protocol) {
  switch (protocol) {
    case WireProtocol::kUndecided:
      return "undecided";
    case WireProtocol::kHttp2:
      return "http2";
    case WireProtocol::kKafka:
      return "kafka";
    case WireProtocol::kTcp:
      return "tcp";
    case WireProtocol::kHttp1:
      return "http1";
    case WireProtocol::kTls:
      return "tls";
    case WireProtocol::kUnknown:
      return "unknown";
  }
  return "unknown";
}

}  // namespace quorate::net
