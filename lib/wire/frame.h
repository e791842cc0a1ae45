// File: wire/frame.h
//
// The framing around a message's body: a four-byte length, and a header. A request's header names the API and its
// version; a response's header holds only the request's correlation id.
//
//   absl::StatusOr<RequestFrame> frame = DecodeRequestFrame(bytes);           // a server
//   std::vector<BufferSlice> response = EncodeResponseFrame(frame->header, message);
//
//   std::vector<BufferSlice> request = EncodeRequestFrame(header, message);         // a client
//   absl::StatusOr<ResponseFrame> frame = DecodeResponseFrame(bytes, header.api, header.api_version);
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_WIRE_FRAME_H_
#define QUORATE_WIRE_FRAME_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "wire/api.h"
#include "wire/codec.h"

namespace quorate::wire {

inline constexpr size_t kFrameLengthBytes = 4;

struct RequestHeader {
  const Api* api = nullptr;  // never null in a result of DecodeRequestFrame
  int16_t api_version = 0;   // may be a version that this library doesn't serve
  int32_t correlation_id = 0;
  std::optional<std::string> client_id;
};

struct RequestFrame {
  RequestHeader header;
  absl::string_view body;  // the encoded message, to be passed to Decode
};

// `frame` excludes the length prefix. Returns InvalidArgument if the frame is too short for a header or names an
// unknown API; then the connection has to be closed (K-B1).
absl::StatusOr<RequestFrame> DecodeRequestFrame(absl::string_view frame);

// The client id of quorate's own admin client. When a request from this client fails as a whole, the server adds the
// encoded absl::Status to the response header, as a tagged field. Unlike a Kafka error code, quorate's statuses tell
// the client whether the failed request may still take effect.
inline constexpr absl::string_view kAdminClientId = "quorate-admin";

struct ResponseFrame {
  int32_t correlation_id = 0;
  absl::string_view body;
  absl::string_view status = {};  // the encoded absl::Status (see DecodeStatus), or empty
};
absl::StatusOr<ResponseFrame> DecodeResponseFrame(absl::string_view frame, const Api& api, int16_t version);

// The Begin functions write a placeholder for the length, and then the header. FinishFrame fills in the length.
void BeginRequestFrame(const RequestHeader& header, Writer* out);
void BeginResponseFrame(const RequestHeader& request, Writer* out, absl::string_view status = {});
std::vector<BufferSlice> FinishFrame(Writer* out);

// Encodes a whole frame, including its length prefix.
template <typename Message>
std::vector<BufferSlice> EncodeRequestFrame(const RequestHeader& header, const Message& request) {
  Writer out;
  BeginRequestFrame(header, &out);
  Encode(request, header.api_version, &out);
  return FinishFrame(&out);
}

std::vector<BufferSlice> EncodeResponseFrame(const RequestHeader& request, Value response,
                                             absl::string_view status = {});

template <typename Message>
std::vector<BufferSlice> EncodeResponseFrame(const RequestHeader& request, const Message& response,
                                             absl::string_view status = {}) {
  return EncodeResponseFrame(request, MessageValue(response), status);
}

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_FRAME_H_
