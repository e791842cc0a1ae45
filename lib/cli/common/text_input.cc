#include "cli/common/text_input.h"

#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "quorate/status.h"

namespace quorate::cli {

namespace {

constexpr absl::string_view kUtf8Mark = "\xef\xbb\xbf";
constexpr absl::string_view kLittleMark = "\xff\xfe";
constexpr absl::string_view kBigMark = "\xfe\xff";
constexpr uint32_t kReplacement = 0xfffd;  // U+FFFD, which replaces an unpaired UTF-16 surrogate
constexpr size_t kChunkBytes = 64 << 10;

void AppendUtf8(uint32_t character, std::string* text) {
  if (character < 0x80) {
    text->push_back(static_cast<char>(character));
    return;
  }
  const int more = character < 0x800 ? 1 : character < 0x10000 ? 2 : 3;
  constexpr std::array<uint32_t, 4> kFirst = {0, 0xc0, 0xe0, 0xf0};
  text->push_back(static_cast<char>(kFirst[more] | (character >> (6 * more))));
  for (int i = more - 1; i >= 0; --i) text->push_back(static_cast<char>(0x80 | ((character >> (6 * i)) & 0x3f)));
}

}  // namespace

void TextDecoder::AddUnit(uint16_t unit, std::string* text) {
  const bool high = unit >= 0xd800 && unit < 0xdc00;
  const bool low = unit >= 0xdc00 && unit < 0xe000;
  const uint32_t first = std::exchange(high_surrogate_, 0);
  if (first != 0 && low) return AppendUtf8(0x10000 + ((first - 0xd800) << 10) + (unit - 0xdc00), text);
  if (first != 0) AppendUtf8(kReplacement, text);
  if (high) {
    high_surrogate_ = unit;
  } else {
    AppendUtf8(low ? kReplacement : unit, text);
  }
}

void TextDecoder::Add(absl::string_view bytes, std::string* text) {
  if (encoding_ == Encoding::kBytes) {
    text->append(bytes.data(), bytes.size());
    return;
  }
  waiting_.append(bytes.data(), bytes.size());
  absl::string_view rest = waiting_;
  if (encoding_ == Encoding::kUnknown) {
    if (absl::ConsumePrefix(&rest, kLittleMark)) {
      encoding_ = Encoding::kUtf16Little;
    } else if (absl::ConsumePrefix(&rest, kBigMark)) {
      encoding_ = Encoding::kUtf16Big;
    } else if (absl::ConsumePrefix(&rest, kUtf8Mark)) {
      encoding_ = Encoding::kBytes;
    } else if (rest == kLittleMark.substr(0, rest.size()) || rest == kBigMark.substr(0, rest.size()) ||
               rest == kUtf8Mark.substr(0, rest.size())) {
      return;  // wait for more bytes, because these may be the start of a byte order mark
    } else {
      encoding_ = Encoding::kBytes;
    }
  }
  if (encoding_ == Encoding::kBytes) {
    text->append(rest.data(), rest.size());
    rest = {};
  }
  const int high = encoding_ == Encoding::kUtf16Big ? 0 : 1;
  for (; rest.size() >= 2; rest.remove_prefix(2)) {
    AddUnit(static_cast<uint16_t>(static_cast<uint8_t>(rest[high]) << 8 | static_cast<uint8_t>(rest[1 - high])), text);
  }
  waiting_ = std::string(rest);
}

void TextDecoder::End(std::string* text) {
  const bool half = high_surrogate_ != 0 || (encoding_ != Encoding::kUnknown && !waiting_.empty());
  if (half) {
    AppendUtf8(kReplacement, text);
  } else {
    text->append(waiting_);
  }
  waiting_.clear();
  high_surrogate_ = 0;
}

std::string DecodeText(absl::string_view bytes) {
  TextDecoder decoder;
  std::string text;
  decoder.Add(bytes, &text);
  decoder.End(&text);
  return text;
}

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
    if (ended_) {
      decoder_.End(&text_);
    } else {
      decoder_.Add(absl::string_view(chunk.data(), **size), &text_);
    }
  }
}

}  // namespace quorate::cli
