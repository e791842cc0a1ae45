#include "base/utf8.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"

namespace quorate {
namespace {

// Element N is the smallest code point whose encoding needs N bytes. Encoding a smaller code point in N bytes is
// invalid UTF-8 (an "overlong" encoding).
constexpr uint32_t kFirstOfLength[] = {0, 0, 0x80, 0x800, 0x10000};
constexpr uint32_t kCodesEnd = 0x110000;

size_t LengthByFirstByte(uint8_t first) {
  if (first < 0x80) return 1;
  if (first < 0xC0) return 0;
  if (first < 0xE0) return 2;
  if (first < 0xF0) return 3;
  return first < 0xF8 ? 4 : 0;
}

bool IsHalfOfPair(uint32_t code) { return code >= 0xD800 && code < 0xE000; }

// Whether this is a control character: U+0000 to U+001F, or U+007F to U+009F. Terminals interpret both ranges.
bool IsControl(absl::string_view character) {
  const auto first = static_cast<uint8_t>(character[0]);
  if (character.size() == 1) return first < 0x20 || first == 0x7F;
  return character.size() == 2 && first == 0xC2 && static_cast<uint8_t>(character[1]) < 0xA0;
}

}  // namespace

size_t Utf8CharacterBytes(absl::string_view text) {
  if (text.empty()) return 0;
  const auto first = static_cast<uint8_t>(text[0]);
  const size_t length = LengthByFirstByte(first);
  if (length <= 1) return length;
  if (length > text.size()) return 0;
  uint32_t code = first & (0x7Fu >> length);
  for (size_t i = 1; i < length; ++i) {
    const auto next = static_cast<uint8_t>(text[i]);
    if ((next & 0xC0) != 0x80) return 0;
    code = (code << 6) | (next & 0x3Fu);
  }
  return code < kFirstOfLength[length] || code >= kCodesEnd || IsHalfOfPair(code) ? 0 : length;
}

bool IsUtf8(absl::string_view text) {
  while (!text.empty()) {
    const size_t length = Utf8CharacterBytes(text);
    if (length == 0) return false;
    text.remove_prefix(length);
  }
  return true;
}

void AppendUtf8(uint32_t code, std::string* out) {
  const auto add = [out](uint32_t byte) { out->push_back(static_cast<char>(byte)); };
  if (code < 0x80) return add(code);
  if (code < 0x800) {
    add(0xC0 | (code >> 6));
  } else if (code < 0x10000) {
    add(0xE0 | (code >> 12));
    add(0x80 | ((code >> 6) & 0x3F));
  } else {
    add(0xF0 | (code >> 18));
    add(0x80 | ((code >> 12) & 0x3F));
    add(0x80 | ((code >> 6) & 0x3F));
  }
  add(0x80 | (code & 0x3F));
}

std::string Utf8FromLatin1(absl::string_view text) {
  std::string out;
  out.reserve(text.size());
  for (const char c : text) AppendUtf8(static_cast<uint8_t>(c), &out);
  return out;
}

std::string ReadableText(absl::string_view text) {
  std::string out;
  while (!text.empty()) {
    const size_t length = Utf8CharacterBytes(text);
    const absl::string_view character = text.substr(0, length == 0 ? 1 : length);
    text.remove_prefix(character.size());
    if (length > 0 && !IsControl(character)) {
      out.append(character.data(), character.size());
      continue;
    }
    for (const char c : character) absl::StrAppendFormat(&out, "\\x%02x", static_cast<uint8_t>(c));
  }
  return out;
}

std::string QuotedText(absl::string_view text) {
  return absl::StrCat("\"", ReadableText(absl::StrReplaceAll(text, {{"\\", "\\\\"}, {"\"", "\\\""}})), "\"");
}

}  // namespace quorate
