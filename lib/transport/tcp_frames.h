// File: transport/tcp_frames.h
//
// The frames of quorate's own protocol between nodes. After the preamble (lib/net/sniffer.h), each frame has a
// four-byte big-endian length, a type byte, and a body. Numbers in the body are little-endian.
//
//   type       from    body
//   kOpen      client  u8 newest version, u8 name length, SASL mechanism name (empty for none), the first SASL token
//   kLogin     both    a further SASL token
//   kAccept    server  u8 version, u32 session lifetime in ms (0 for unlimited), the last SASL token
//   kRefusal   server  a status (EncodeStatus); the server then closes
//   kPing      client  nothing
//   kPong      server  nothing
//   kMessage   both    a hello in the first kMessage; a peer message in each later one (peer_codec.h)
//   kRequest   client  u64 id, u32 timeout in ms, u16 name length, method name, the payload
//   kResponse  server  u64 id, the payload
//   kError     server  u64 id, a status
//
// A hello identifies the node that sends it. A peer message is a Raft message.
//
// A connection for a byte stream (byte_stream.h) has only kMessage frames after the login. The client's first one names
// the method, and the others hold one message each. The server ends the stream with a kRefusal.
//
// Until the first kAccept, the client may send only kOpen and kLogin. To renew its session, the client sends another
// kOpen.
//
// The string views in a decoded body point into the decoder's input.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_LIB_TRANSPORT_TCP_FRAMES_H_
#define QUORATE_LIB_TRANSPORT_TCP_FRAMES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "base/buffer_slice.h"
#include "quorate/limits.h"
#include "transport/peer_codec.h"

namespace quorate::transport {

inline constexpr uint8_t kTcpProtocolVersion = 1;

// The preamble's last byte. The server uses this byte to choose a thread before reading any frame. It closes the
// connection at a byte that it doesn't know, as release 1.0 does at the two for streams.
enum class TcpPurpose : char { kPeer = 'P', kCalls = 'C', kStream = 'S', kNodeStream = 'N' };
constexpr bool IsForStream(TcpPurpose purpose) {
  return purpose == TcpPurpose::kStream || purpose == TcpPurpose::kNodeStream;
}

enum class FrameType : uint8_t {
  kOpen = 1,
  kLogin,
  kAccept,
  kRefusal,
  kPing,
  kPong,
  kMessage,
  kRequest,
  kResponse,
  kError
};

inline constexpr size_t kMethodBytesMax = 1024;
// The maximum frame size before the login is accepted. On a connection for Raft messages (TcpPurpose::kPeer), this
// limit stays in effect after the login, until the server has accepted the hello (the first kMessage). A port
// that offers OAUTHBEARER adds room for a token.
inline constexpr size_t kEarlyFrameBytesMax = 16u << 10;
constexpr size_t FrameBytesMax(TcpPurpose purpose) {
  constexpr size_t kHeaderBytesMax = 16;
  return kHeaderBytesMax +
         (purpose == TcpPurpose::kPeer ? limits::kPeerMessageBytesMax : limits::kRpcMessageBytesMax + kMethodBytesMax);
}

using WireFrame = std::vector<BufferSlice>;

struct OpenBody {
  uint8_t version = kTcpProtocolVersion;
  absl::string_view mechanism = {};
  absl::string_view token = {};
};
struct AcceptBody {
  uint8_t version = kTcpProtocolVersion;
  absl::Duration session_lifetime = absl::InfiniteDuration();
  absl::string_view token = {};
};
struct RequestBody {
  uint64_t id = 0;
  absl::Duration timeout = {};
  absl::string_view method = {};
  absl::string_view payload = {};
};
struct ResponseBody {
  uint64_t id = 0;
  absl::StatusOr<std::string> result = std::string();
};

WireFrame Preamble(TcpPurpose purpose);
WireFrame EncodeFrame(FrameType type, absl::string_view body = {});
WireFrame EncodeOpen(const OpenBody& open);
WireFrame EncodeAccept(const AcceptBody& accept);
WireFrame EncodeRefusal(const absl::Status& why);
// Large batches and payloads are shared, not copied.
WireFrame EncodePeerFrame(PeerFrame frame);
WireFrame EncodeStreamMessage(std::string message);
// A connection with so many open calls is busy, and its requests and responses gather before they are written.
inline constexpr size_t kCallsOfBusyConnection = 8;

WireFrame EncodeRequest(uint64_t id, absl::Duration timeout, absl::string_view method, std::string payload);
WireFrame EncodeResponse(uint64_t id, absl::StatusOr<std::string> result);

// Removes the type from the front of `frame`. All decoders return nullopt for malformed input.
std::optional<FrameType> TakeFrameType(absl::string_view* frame);
std::optional<OpenBody> DecodeOpen(absl::string_view body);
std::optional<AcceptBody> DecodeAccept(absl::string_view body);
std::optional<RequestBody> DecodeRequest(absl::string_view body);
std::optional<ResponseBody> DecodeResponse(FrameType type, absl::string_view body);
// Never returns OK.
absl::Status DecodeError(absl::string_view body);

// The error for a frame that the protocol doesn't allow at this point.
absl::Status UnexpectedFrame();

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_TCP_FRAMES_H_
