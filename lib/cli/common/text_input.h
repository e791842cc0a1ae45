// File: cli/common/text_input.h
//
// Splits input into lines. It strips the line ends, Windows's too, and a leading byte order mark. All other bytes are
// passed on unchanged.
//
//   LineReader lines(context.read_input);
//   while (true) {
//     absl::StatusOr<LineReader::Line> line = lines.Next(absl::Milliseconds(100));
//     if (!line.ok() || line->state == LineReader::State::kEnd) break;
//     …
//   }
#ifndef QUORATE_CLI_COMMON_TEXT_INPUT_H_
#define QUORATE_CLI_COMMON_TEXT_INPUT_H_

#include <functional>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"

namespace quorate::cli {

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
  std::string text_;  // the input; Next has already returned the part before index `begin_`
  size_t begin_ = 0;
  size_t searched_ = 0;  // the search for the next line end resumes at this index of `text_`
  bool ended_ = false;
  bool may_have_mark_ = true;  // until `text_` is long enough to tell whether it begins with a byte order mark
};

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMON_TEXT_INPUT_H_
