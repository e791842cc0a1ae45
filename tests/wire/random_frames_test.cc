// Decoding any frame gives either an error or a message that survives a round trip. The decoder's memory use stays
// proportional to the frame's size.
#include <string>

#include "absl/strings/str_cat.h"
#include "base/xoshiro.h"
#include "support/catch.h"
#include "wire/all_messages.h"
#include "wire/allocations.h"
#include "wire/api.h"
#include "wire/codec.h"
#include "wire/messages/metadata.h"
#include "wire/recorded_frames.h"

namespace quorate::wire {
namespace {

// Returns random bytes, most of which are 0 or 1. Both values are usually valid as a length or a count, so many of the
// random bodies can be decoded.
std::string RandomBody(bool flexible, Xoshiro* random) {
  std::string body;
  const uint64_t zeros = (flexible ? 40 : 80) + random->Below(flexible ? 30 : 15);
  for (int i = 0; i < 400; ++i) {
    const bool zero = random->Below(100) < zeros;
    const bool one = random->Below(100) < 75;
    body.push_back(zero ? '\0' : one ? '\1' : static_cast<char>(random->Below(6)));
  }
  return body;
}

int RoundTrips(Codecs::Codec codec, const Api& api, int16_t version, Xoshiro* random) {
  int trips = 0;
  for (int tries = 0; tries < 20'000 && trips < 10; ++tries) {
    const absl::StatusOr<Again> first = codec(RandomBody(api.IsFlexible(version), random), version);
    if (!first.ok()) continue;
    const absl::StatusOr<Again> second = codec(first->bytes, version);
    REQUIRE(second.ok());
    CHECK(second->bytes == first->bytes);
    CHECK(second->text == first->text);
    ++trips;
  }
  return trips;
}

TEST_CASE("every message in every version is read as it was written", "[wire]") {
  Xoshiro random(1);
  constexpr size_t kApisBetweenNodes = 12;  // node-to-node APIs, which are in Apis() but not in AllCodecs()
  CHECK(AllCodecs().size() + kApisBetweenNodes == Apis().size());
  for (const Api& api : Apis()) {
    if (!AllCodecs().contains(std::string(api.name))) continue;
    const Codecs& codecs = AllCodecs().at(std::string(api.name));
    for (int16_t version = api.served_since; version <= api.max_version; ++version) {
      INFO(api.name << " version " << version);
      CHECK(RoundTrips(codecs.request, api, version, &random) > 0);
      CHECK(RoundTrips(codecs.response, api, version, &random) > 0);
    }
    CHECK_FALSE(codecs.request("", static_cast<int16_t>(api.max_version + 1)).ok());
  }
}

// Checks that decoding `body` allocates memory only in proportion to its size, even if a length field is wrong.
void CheckCost(Codecs::Codec codec, absl::string_view body, int16_t version) {
  const size_t before = AllocatedBytes();
  (void)codec(body, version);
  const size_t cost = AllocatedBytes() - before;
  CHECK(cost <= 60 * body.size() + 4096);
}

TEST_CASE("a truncated frame, or a frame with false lengths, allocates memory only in proportion to its size",
          "[wire]") {
  Xoshiro random(2);
  for (const RecordedFrame& frame : ReadFrames()) {
    INFO("recorded_frames.txt:" << frame.line << " " << frame.api << " version " << frame.version);
    const Codecs& codecs = AllCodecs().at(frame.api);
    const Codecs::Codec codec = frame.request ? codecs.request : codecs.response;
    const absl::string_view body = *frame.Body();
    int accepted = 0;
    for (size_t length = 0; length < body.size(); ++length) {
      CheckCost(codec, body.substr(0, length), frame.version);
      if (codec(body.substr(0, length), frame.version).ok()) ++accepted;
    }
    CHECK(accepted == 0);
    for (int i = 0; i < 50 && body.size() > 5; ++i) {
      std::string lying(body);
      const size_t at = random.Below(lying.size() - 5);
      const bool flexible = frame.ApiOfFrame().IsFlexible(frame.version);
      lying.replace(at, flexible ? 5 : 4, flexible ? "\xff\xff\xff\xff\x07" : "\x7f\xff\xff\xf0");
      CheckCost(codec, lying, frame.version);
    }
  }
}

TEST_CASE("decoding refuses a well-formed message whose arrays would exceed the memory limit", "[wire]") {
  // Metadata version 1 with 2^20 empty topic names, each of which takes two bytes in the frame.
  const std::string body = std::string("\x00\x10\x00\x00", 4) + std::string(size_t{2} << 20, '\0');
  CHECK_THAT(std::string(Decode<MetadataRequest>(body, 1).status().message()),
             matchers::Contains("has too many elements"));
}

}  // namespace
}  // namespace quorate::wire
