// Decodes frames that were recorded from a real Kafka broker. Each decoded message must print as the recorded text, and
// must encode to the original bytes.
#include "wire/recorded_frames.h"

#include "support/catch.h"
#include "wire/all_messages.h"

namespace quorate::wire {
namespace {

TEST_CASE("recorded frames decode, print and encode as in Kafka", "[wire]") {
  const std::vector<RecordedFrame> frames = ReadFrames();
  CHECK(frames.size() > 400);
  for (const RecordedFrame& frame : frames) {
    INFO("recorded_frames.txt:" << frame.line << " " << frame.api << " version " << frame.version);
    const absl::StatusOr<absl::string_view> body = frame.Body();
    REQUIRE(body.ok());
    const Codecs& codecs = AllCodecs().at(frame.api);
    const absl::StatusOr<Again> again = (frame.request ? codecs.request : codecs.response)(*body, frame.version);
    INFO(again.status().ToString());
    REQUIRE(again.ok());
    CHECK(absl::BytesToHexString(again->bytes) == absl::BytesToHexString(*body));
    if (frame.text != "-") CHECK(again->text == frame.text);
  }
}

TEST_CASE("request and response headers encode to the same bytes as in Kafka", "[wire]") {
  for (const RecordedFrame& frame : ReadFrames()) {
    INFO("recorded_frames.txt:" << frame.line << " " << frame.api << " version " << frame.version);
    Writer header;
    if (frame.request) {
      const absl::StatusOr<RequestFrame> request = DecodeRequestFrame(frame.bytes);
      REQUIRE(request.ok());
      CHECK(request->header.api->name == frame.api);
      CHECK(request->header.api_version == frame.version);
      BeginRequestFrame(request->header, &header);
    } else {
      const absl::StatusOr<ResponseFrame> response =
          DecodeResponseFrame(frame.bytes, frame.ApiOfFrame(), frame.version);
      REQUIRE(response.ok());
      BeginResponseFrame({&frame.ApiOfFrame(), frame.version, response->correlation_id, {}}, &header);
    }
    CHECK(header.own().substr(kFrameLengthBytes) == frame.bytes.substr(0, frame.bytes.size() - frame.Body()->size()));
  }
}

TEST_CASE("a header is rejected if it is truncated or names an unknown API", "[wire]") {
  const std::string whole = absl::HexStringToBytes(
      "001200030000000100026162"
      "0101"
      "017800");
  REQUIRE(DecodeRequestFrame(whole).ok());
  CHECK(DecodeRequestFrame(whole)->header.client_id == "ab");
  for (size_t length = 0; length < 13; ++length) {
    INFO(length);
    CHECK_FALSE(DecodeRequestFrame(absl::string_view(whole).substr(0, length)).ok());
  }
  CHECK_FALSE(DecodeRequestFrame(absl::HexStringToBytes("270f000000000001ffff")).ok());
  CHECK_FALSE(DecodeRequestFrame(absl::HexStringToBytes("ffff000000000001ffff")).ok());
  // An ApiVersions header must decode even in an unknown version, so that the server can respond to it (K-B2).
  const absl::StatusOr<RequestFrame> future = DecodeRequestFrame(absl::HexStringToBytes("0012006300000001ffff00"));
  REQUIRE(future.ok());
  CHECK_FALSE(future->header.api->Serves(future->header.api_version));
  CHECK_FALSE(future->header.client_id.has_value());
}

}  // namespace
}  // namespace quorate::wire
