// Fuzzes the TCP protocol between nodes. The input is one frame without its length prefix. If the frame's body can be
// decoded, encoding the result must reproduce the body.
#include <string>

#include "fuzz/fuzz.h"
#include "transport/tcp_frames.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace transport = quorate::transport;
  using quorate::fuzz::Promise;
  absl::string_view body = quorate::fuzz::AsText(data, size);
  const auto type = transport::TakeFrameType(&body);
  if (!type.has_value()) return 0;
  const auto is_same = [body](const transport::WireFrame& frame) {
    std::string bytes;
    for (const quorate::BufferSlice& slice : frame) bytes += std::string(slice.memory);
    return bytes.substr(5) == body;
  };
  if (const auto open = transport::DecodeOpen(body))
    Promise(is_same(EncodeOpen(*open)), "re-encoding changed a kOpen frame");
  if (const auto accept = transport::DecodeAccept(body))
    Promise(is_same(EncodeAccept(*accept)), "re-encoding changed a kAccept frame");
  if (const auto call = transport::DecodeRequest(body); call.has_value() && call->timeout > absl::ZeroDuration()) {
    Promise(is_same(transport::EncodeRequest(call->id, call->timeout, call->method, std::string(call->payload))),
            "re-encoding changed a kRequest frame");
  }
  if (const auto response = transport::DecodeResponse(*type, body)) {
    Promise(response->result.ok() == (*type == transport::FrameType::kResponse),
            "the decoded result's status doesn't match the frame type");
  }
  return 0;
}
