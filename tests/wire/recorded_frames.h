// Reads tests/wire/recorded_frames.txt, which holds requests and responses recorded from Apache Kafka 4.4.
#ifndef QUORATE_TESTS_WIRE_RECORDED_FRAMES_H_
#define QUORATE_TESTS_WIRE_RECORDED_FRAMES_H_

#include <algorithm>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "wire/frame.h"

namespace quorate::wire {

struct RecordedFrame {
  int line = 0;
  std::string api;
  int16_t version = 0;
  bool request = false;
  std::string bytes;  // the frame, without its four-byte length prefix
  std::string text;   // the body's fields as text, or "-" if no text was recorded

  [[nodiscard]] const Api& ApiOfFrame() const {
    return *std::find_if(Apis().begin(), Apis().end(), [&](const Api& known) { return known.name == api; });
  }
  // The bytes after the header.
  [[nodiscard]] absl::StatusOr<absl::string_view> Body() const {
    if (request) {
      const absl::StatusOr<RequestFrame> frame = DecodeRequestFrame(bytes);
      if (!frame.ok()) return frame.status();
      return frame->body;
    }
    const absl::StatusOr<ResponseFrame> frame = DecodeResponseFrame(bytes, ApiOfFrame(), version);
    if (!frame.ok()) return frame.status();
    return frame->body;
  }
};

inline std::vector<RecordedFrame> ReadFrames() {
  std::ifstream file(absl::StrCat(QUORATE_SOURCE_DIR, "/tests/wire/recorded_frames.txt"));
  std::vector<RecordedFrame> frames;
  int number = 0;
  for (std::string line; std::getline(file, line);) {
    ++number;
    if (line.empty() || line.front() == '#') continue;
    const std::vector<std::string> words = absl::StrSplit(line, ' ');
    RecordedFrame frame{number, words[0], static_cast<int16_t>(std::stoi(words[1])), words[2] == "Q", "", ""};
    std::getline(file, line);
    frame.bytes = absl::HexStringToBytes(line);
    std::getline(file, frame.text);
    number += 2;
    frames.push_back(std::move(frame));
  }
  return frames;
}

}  // namespace quorate::wire

#endif  // QUORATE_TESTS_WIRE_RECORDED_FRAMES_H_
