#include "base/java_escapes.h"

#include <cstdint>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "base/utf8.h"

namespace quorate {
namespace {

constexpr uint32_t kReplacement = 0xFFFD;  // U+FFFD replaces an unpaired surrogate

bool IsFirstOfPair(uint32_t unit) { return unit >= 0xD800 && unit < 0xDC00; }
bool IsSecondOfPair(uint32_t unit) { return unit >= 0xDC00 && unit < 0xE000; }

// Takes four hexadecimal digits off the front of `text`.
bool TakeUnit(absl::string_view* text, uint32_t* unit) {
  if (text->size() < 4) return false;
  *unit = 0;
  for (const char c : text->substr(0, 4)) {
    if (!absl::ascii_isxdigit(static_cast<unsigned char>(c))) return false;
    const char digit = absl::ascii_tolower(static_cast<unsigned char>(c));
    *unit = *unit * 16 + static_cast<uint32_t>(digit <= '9' ? digit - '0' : digit - 'a' + 10);
  }
  text->remove_prefix(4);
  return true;
}

// Consumes the digits that follow a \u, and appends the character as UTF-8. For a surrogate pair, it also consumes the
// second escape.
bool TakeCharacter(absl::string_view* text, std::string* out) {
  uint32_t unit = 0;
  if (!TakeUnit(text, &unit)) return false;
  if (IsFirstOfPair(unit) && text->substr(0, 2) == "\\u") {
    absl::string_view rest = text->substr(2);
    uint32_t second = 0;
    if (!TakeUnit(&rest, &second)) return false;
    if (IsSecondOfPair(second)) {
      AppendUtf8(0x10000 + ((unit - 0xD800) << 10) + (second - 0xDC00), out);
      *text = rest;
      return true;
    }
  }
  AppendUtf8(IsFirstOfPair(unit) || IsSecondOfPair(unit) ? kReplacement : unit, out);
  return true;
}

char Unescaped(char c) {
  switch (c) {
    case 't':
      return '\t';
    case 'n':
      return '\n';
    case 'r':
      return '\r';
    case 'f':
      return '\f';
    default:
      return c;
  }
}

}  // namespace

bool UnescapeJava(absl::string_view text, std::string* out) {
  while (!text.empty()) {
    const char c = text[0];
    text.remove_prefix(1);
    if (c != '\\' || text.empty()) {
      out->push_back(c);
      continue;
    }
    const char escaped = text[0];
    text.remove_prefix(1);
    if (escaped != 'u') {
      out->push_back(Unescaped(escaped));
    } else if (!TakeCharacter(&text, out)) {
      return false;
    }
  }
  return true;
}

std::string EscapeJavaValue(absl::string_view text) {
  std::string out;
  for (absl::string_view rest = text; !rest.empty();) {
    const bool is_first = rest.size() == text.size();
    const auto byte = static_cast<uint8_t>(rest[0]);
    const uint32_t code = TakeUtf8Character(&rest).value_or(byte);
    const bool outer_blank = code == ' ' && (is_first || rest.empty());
    if (code >= 0x10000) {
      absl::StrAppendFormat(&out, "\\u%04x\\u%04x", 0xD800 + ((code - 0x10000) >> 10), 0xDC00 + (code & 0x3FF));
    } else if (code < 0x20 || code > 0x7E || outer_blank) {
      absl::StrAppendFormat(&out, "\\u%04x", code);
    } else {
      if (absl::string_view("\\:=#!").find(static_cast<char>(code)) != absl::string_view::npos) out.push_back('\\');
      out.push_back(static_cast<char>(code));
    }
  }
  return out;
}

}  // namespace quorate
