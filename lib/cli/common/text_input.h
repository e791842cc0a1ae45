// File: cli/common/text_input.h
//
// Reads text that may come from Windows. Such text may have CRLF line ends or a byte order mark. It may also be in
// UTF-16, which PowerShell writes to files and pipes. Bytes in any other encoding are passed on unchanged.
//
//   LineReader lines(context.read_input);
//   while (true) {
//     absl::StatusOr<LineReader::Line> line = lines.Next(absl::Milliseconds(100));
//     if (!line.ok() || line->state == LineReader::State::kEnd) break;
//     …
//   }
#ifndef QUORATE_CLI_COMMON_TEXT_INPUT_H_
#define QUORATE_CLI_COMMON_TEXT_INPUT_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"

namespace quorate::cli {

// Strips the byte order mark (BOM) from the input. If the BOM indicates UTF-16, also converts the text to UTF-8. The
// input may arrive in chunks, and a chunk may end in the middle of a character.
class TextDecoder {
 public:
  void Add(absl::string_view bytes, std::string* text);
  // Flushes the remaining bytes at the end of the input.
  void End(std::string* text);

 private:
  enum class Encoding { kUnknown, kBytes, kUtf16Little, kUtf16Big };
  void AddUnit(uint16_t unit, std::string* text);

  Encoding encoding_ = Encoding::kUnknown;
  std::string waiting_;          // bytes that can't be decoded until more arrive
  uint32_t high_surrogate_ = 0;  // the first half of an incomplete UTF-16 surrogate pair, or 0
};

// Decodes a whole file with a TextDecoder.
std::string DecodeText(absl::string_view bytes);

// Strips trailing commas and spaces from a list, because lists that scripts generate often end with a comma. Kafka's
// tools ignore trailing commas too.
inline absl::string_view WithoutTrailingCommas(absl::string_view list) {
  return list.substr(0, list.find_last_not_of(", ") + 1);
}

// Reads up to `size` bytes as soon as some are available. Returns the number of bytes read, 0 at the end of the input,
// or nullopt on timeout.
using ReadInput = std::function<absl::StatusOr<std::optional<size_t>>(char* to, size_t size, absl::Duration timeout)>;

class LineReader {
 public:
  enum class State { kLine, kNothingYet, kEnd };
  struct Line {
    State state = State::kEnd;
    std::string text = {};  // without its line end
  };

  // The maximum length of a line. A longer line couldn't be sent as a record anyway.
  static constexpr size_t kLineBytesMax = 1'000'000'000;

  explicit LineReader(ReadInput read) : read_(std::move(read)) {}

  // Returns the next line, waiting at most `timeout`. The last line of the input doesn't need to end with a newline.
  absl::StatusOr<Line> Next(absl::Duration timeout);

 private:
  std::optional<std::string> Cut();

  const ReadInput read_;
  TextDecoder decoder_;
  std::string text_;  // decoded input; Next has already returned the part before index `begin_`
  size_t begin_ = 0;
  size_t searched_ = 0;  // the search for the next line end resumes at this index of `text_`
  bool ended_ = false;
};

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMON_TEXT_INPUT_H_
