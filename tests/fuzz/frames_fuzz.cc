// Fuzzes protocol detection and frame parsing with the raw bytes of a connection. The first input byte sets the size of
// each read. The parsed frames must be the same for every read size.
#include <algorithm>
#include <cstring>
#include <optional>
#include <string>
#include <vector>

#include "fuzz/fuzz.h"
#include "net/frame_reader.h"
#include "net/sniffer.h"

namespace {

using quorate::fuzz::Promise;

constexpr size_t kFrameMax = 1 << 16;

struct Frames {
  std::vector<std::string> whole;
  bool refused = false;
};

Frames Cut(absl::string_view stream, size_t part) {
  quorate::net::FrameReader reader(kFrameMax);
  Frames frames;
  while (!stream.empty()) {
    absl::string_view bytes = stream.substr(0, part);
    stream.remove_prefix(bytes.size());
    const absl::Span<char> space = reader.Space();
    const size_t in_place = std::min(space.size(), bytes.size());
    if (in_place > 0) std::memcpy(space.data(), bytes.data(), in_place);
    reader.Fill(in_place);
    bytes.remove_prefix(in_place);
    while (true) {
      const absl::StatusOr<std::optional<quorate::net::Frame>> frame = reader.Next(&bytes);
      frames.refused = !frame.ok();
      if (frames.refused) return frames;
      if (!frame->has_value()) break;
      frames.whole.emplace_back((*frame)->bytes);
    }
    Promise(reader.memory() <= kFrameMax, "the reader holds more memory than the frame size limit");
  }
  return frames;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  const absl::string_view stream = quorate::fuzz::AsText(data + 1, size - 1);
  const Frames at_once = Cut(stream, stream.size() + 1);
  const Frames in_parts = Cut(stream, data[0] + size_t{1});
  Promise(at_once.whole == in_parts.whole && at_once.refused == in_parts.refused,
          "the parsed frames differ between two read sizes");

  using quorate::net::WireProtocol;
  const absl::string_view first = stream.substr(0, quorate::net::kSniffBytesMax);
  const WireProtocol verdict = quorate::net::Sniff(first);
  Promise(first.size() < quorate::net::kSniffBytesMax || verdict != WireProtocol::kUndecided,
          "the protocol is still undecided after kSniffBytesMax bytes");
  for (size_t n = 0; n < first.size(); ++n) {
    const WireProtocol early = quorate::net::Sniff(first.substr(0, n));
    Promise(early == WireProtocol::kUndecided || early == verdict,
            "the detected protocol changed when more bytes arrived");
  }
  return 0;
}
