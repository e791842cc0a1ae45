#include "cli/common/text_input.h"

#include <array>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "quorate/text.h"

namespace quorate::cli {

namespace {

constexpr size_t kChunkBytes = 64 << 10;

}  // namespace

std::optional<std::string> LineReader::Cut() {
  const size_t end = text_.find('\n', searched_);
  if (end == std::string::npos) {
    searched_ = text_.size();
    return std::nullopt;
  }
  const size_t last = end > begin_ && text_[end - 1] == '\r' ? end - 1 : end;
  std::string line = text_.substr(begin_, last - begin_);
  begin_ = searched_ = end + 1;
  return line;
}

absl::StatusOr<LineReader::Line> LineReader::Next(absl::Duration timeout) {
  while (true) {
    if (std::optional<std::string> line = Cut()) return Line{State::kLine, *std::move(line)};
    // Erase the lines that were already returned. Erasing shifts the rest of the buffer, so do it once per read rather
    // than once per line.
    text_.erase(0, begin_);
    searched_ -= std::exchange(begin_, 0);
    if (ended_) {
      if (text_.empty()) return Line{State::kEnd};
      searched_ = 0;
      return Line{State::kLine, std::exchange(text_, std::string())};
    }
    if (text_.size() > kLineBytesMax) {
      return MakeError(Reason::kTooLarge, Outcome::kNotApplied,
                       absl::StrCat("a line has more than ", kLineBytesMax, " bytes"));
    }
    std::array<char, kChunkBytes> chunk;
    absl::StatusOr<std::optional<size_t>> size = read_(chunk.data(), chunk.size(), timeout);
    if (!size.ok()) return size.status();
    if (!size->has_value()) return Line{State::kNothingYet};
    ended_ = **size == 0;
    text_.append(chunk.data(), **size);
    if (may_have_mark_ && absl::StartsWith(text_, kByteOrderMark)) {
      text_.erase(0, kByteOrderMark.size());
      searched_ = 0;
      may_have_mark_ = false;
    }
    may_have_mark_ = may_have_mark_ && absl::StartsWith(kByteOrderMark, text_);
  }
}

}  // namespace quorate::cli
