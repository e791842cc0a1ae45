#include "transport/tcp_frames.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "net/sniffer.h"
#include "quorate/status.h"

namespace quorate::transport {
namespace {

constexpr size_t kFrameLengthBytes = 4;
// A payload of at least this size isn't copied into the frame. It is sent from its own buffer, as a separate
// BufferSlice. Smaller payloads are cheaper to copy.
constexpr size_t kShareFromBytes = 512;

// Returns a buffer that holds the header of a frame whose body has `body_bytes` bytes. The buffer has room for the
// caller to append `body_bytes_here` of those bytes. The rest of the body is sent from other buffers.
std::string BeginFrame(FrameType type, size_t body_bytes, size_t body_bytes_here) {
  std::string out;
  out.reserve(kFrameLengthBytes + 1 + body_bytes_here);
  for (int shift = 24; shift >= 0; shift -= 8) out.push_back(static_cast<char>((body_bytes + 1) >> shift));
  out.push_back(static_cast<char>(type));
  return out;
}

BufferSlice SliceOf(std::string bytes) {
  const auto owner = std::make_shared<const std::string>(std::move(bytes));
  return {owner, *owner};
}

WireFrame FrameOf(FrameType type, absl::string_view fields, std::string rest) {
  const bool shared = rest.size() >= kShareFromBytes;
  std::string head = BeginFrame(type, fields.size() + rest.size(), fields.size() + (shared ? 0 : rest.size()));
  head.append(fields.data(), fields.size());
  if (shared) return {SliceOf(std::move(head)), SliceOf(std::move(rest))};
  head += rest;
  return {SliceOf(std::move(head))};
}

// Rounds up to whole milliseconds, and returns at least 1.
uint32_t WireMillis(absl::Duration duration) {
  const int64_t millis = absl::ToInt64Milliseconds(absl::Ceil(duration, absl::Milliseconds(1)));
  return static_cast<uint32_t>(std::clamp<int64_t>(millis, 1, UINT32_MAX));
}

// Truncates a long error message, so that the frame stays within kEarlyFrameBytesMax.
std::string EncodeError(const absl::Status& error) {
  constexpr size_t kErrorTextBytesMax = 4096;
  if (error.message().size() <= kErrorTextBytesMax) return EncodeStatus(error);
  const absl::string_view text = error.message().substr(0, kErrorTextBytesMax);
  const std::optional<StatusDetail> detail = DetailOf(error);
  return EncodeStatus(detail.has_value() ? MakeError(*detail, text) : absl::Status(error.code(), text));
}

}  // namespace

WireFrame Preamble(TcpPurpose purpose) {
  return {SliceOf(absl::StrCat(net::kTcpPreamble, std::string(1, static_cast<char>(purpose))))};
}

WireFrame EncodeFrame(FrameType type, absl::string_view body) { return FrameOf(type, body, {}); }

WireFrame EncodeOpen(const OpenBody& open) {
  std::string fields;
  AppendLittleEndian(open.version, &fields);
  AppendLittleEndian(static_cast<uint8_t>(open.mechanism.size()), &fields);
  absl::StrAppend(&fields, open.mechanism, open.token);
  return EncodeFrame(FrameType::kOpen, fields);
}

WireFrame EncodeAccept(const AcceptBody& accept) {
  std::string fields;
  AppendLittleEndian(accept.version, &fields);
  const bool expires = accept.session_lifetime != absl::InfiniteDuration();
  AppendLittleEndian<uint32_t>(expires ? WireMillis(accept.session_lifetime) : 0, &fields);
  absl::StrAppend(&fields, accept.token);
  return EncodeFrame(FrameType::kAccept, fields);
}

WireFrame EncodeRefusal(const absl::Status& why) { return EncodeFrame(FrameType::kRefusal, EncodeError(why)); }

WireFrame EncodePeerFrame(PeerFrame frame) {
  struct Owner {
    std::string copied;
    std::vector<Batch> batches;
  };
  const size_t size = frame.size();
  size_t copied_bytes = size;
  for (const Batch& batch : frame.batches) copied_bytes -= batch.size() >= kShareFromBytes ? batch.size() : 0;
  const auto owner = std::make_shared<Owner>();
  owner->batches = std::move(frame.batches);
  // BeginFrame reserves the full size, so that appending never invalidates the slices that point into this string.
  std::string& copied = owner->copied = BeginFrame(FrameType::kMessage, size, copied_bytes);
  copied.append(frame.head.data(), frame.head.size());
  WireFrame slices;
  size_t sliced = 0;
  char prefix[kBatchPrefixBytesMax];
  for (const Batch& batch : owner->batches) {
    copied.append(prefix, WriteBatchPrefix(batch.size(), prefix));
    const absl::string_view bytes = batch.bytes().view();
    if (bytes.size() < kShareFromBytes) {
      copied.append(bytes.data(), bytes.size());
      continue;
    }
    slices.push_back({owner, absl::string_view(copied).substr(sliced)});
    slices.push_back({owner, bytes});
    sliced = copied.size();
  }
  if (sliced < copied.size()) slices.push_back({owner, absl::string_view(copied).substr(sliced)});
  return slices;
}

WireFrame EncodeStreamMessage(std::string message) { return FrameOf(FrameType::kMessage, {}, std::move(message)); }

WireFrame EncodeRequest(uint64_t id, absl::Duration timeout, absl::string_view method, std::string payload) {
  std::string fields;
  AppendLittleEndian(id, &fields);
  AppendLittleEndian(WireMillis(timeout), &fields);
  AppendLittleEndian(static_cast<uint16_t>(method.size()), &fields);
  absl::StrAppend(&fields, method);
  return FrameOf(FrameType::kRequest, fields, std::move(payload));
}

WireFrame EncodeResponse(uint64_t id, absl::StatusOr<std::string> result) {
  std::string fields;
  AppendLittleEndian(id, &fields);
  if (!result.ok()) return FrameOf(FrameType::kError, fields, EncodeError(result.status()));
  return FrameOf(FrameType::kResponse, fields, *std::move(result));
}

std::optional<FrameType> TakeFrameType(absl::string_view* frame) {
  if (frame->empty()) return std::nullopt;
  const auto type = static_cast<FrameType>(frame->front());
  if (type < FrameType::kOpen || type > FrameType::kError) return std::nullopt;
  frame->remove_prefix(1);
  return type;
}

std::optional<OpenBody> DecodeOpen(absl::string_view body) {
  ByteReader in(body);
  OpenBody open;
  open.version = in.Take<uint8_t>();
  open.mechanism = in.TakeString<uint8_t>(UINT8_MAX);
  if (!in.ok() || open.version == 0) return std::nullopt;
  open.token = body.substr(2 * sizeof(uint8_t) + open.mechanism.size());
  return open;
}

std::optional<AcceptBody> DecodeAccept(absl::string_view body) {
  ByteReader in(body);
  AcceptBody accept;
  accept.version = in.Take<uint8_t>();
  const auto millis = in.Take<uint32_t>();
  if (!in.ok()) return std::nullopt;
  if (millis > 0) accept.session_lifetime = absl::Milliseconds(millis);
  accept.token = body.substr(sizeof(uint8_t) + sizeof(uint32_t));
  return accept;
}

std::optional<RequestBody> DecodeRequest(absl::string_view body) {
  ByteReader in(body);
  RequestBody request;
  request.id = in.Take<uint64_t>();
  request.timeout = absl::Milliseconds(in.Take<uint32_t>());
  request.method = in.TakeString<uint16_t>(kMethodBytesMax);
  if (!in.ok()) return std::nullopt;
  request.payload = body.substr(sizeof(uint64_t) + sizeof(uint32_t) + sizeof(uint16_t) + request.method.size());
  if (request.payload.size() > limits::kRpcMessageBytesMax) return std::nullopt;
  return request;
}

std::optional<ResponseBody> DecodeResponse(FrameType type, absl::string_view body) {
  if (body.size() < sizeof(uint64_t)) return std::nullopt;
  const auto id = ReadLittleEndian<uint64_t>(body.data());
  body.remove_prefix(sizeof(uint64_t));
  if (type == FrameType::kResponse) return ResponseBody{id, std::string(body)};
  if (type == FrameType::kError) return ResponseBody{id, DecodeError(body)};
  return std::nullopt;
}

absl::Status DecodeError(absl::string_view body) {
  absl::Status error = DecodeStatus(body);
  if (!error.ok()) return error;
  return MakeError(Reason::kCorruption, Outcome::kUnknown, "the peer sent an error frame whose status code is OK");
}

absl::Status UnexpectedFrame() {
  return MakeError(Reason::kInvalidArgument, Outcome::kUnknown, "a frame is malformed, or isn't allowed at this point");
}

}  // namespace quorate::transport
