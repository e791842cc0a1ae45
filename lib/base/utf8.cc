#include "base/utf8.h"

// Under its own name, the linker would mix our utfcpp with the application's, which may be another release.
#define utf8 quorate_utf8  // NOLINT(readability-identifier-naming)
#include <utf8.h>
#undef utf8

#include <algorithm>
#include <cstdint>
#include <iterator>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"

namespace quorate {
namespace {

// Beside the control characters, these are Unicode's separators of lines and paragraphs, and its Bidi_Control.
bool NeedsEscape(char32_t c) {
  return IsControlCharacter(c) || c == 0x061C || c == 0x200E || c == 0x200F || (c >= 0x2028 && c <= 0x202E) ||
         (c >= 0x2066 && c <= 0x2069);
}

}  // namespace

bool IsUtf8(absl::string_view text) { return quorate_utf8::is_valid(text.begin(), text.end()); }

std::optional<char32_t> TakeUtf8Character(absl::string_view* text) {
  constexpr size_t kCharacterBytesMax = 4;
  const absl::string_view head = text->substr(0, kCharacterBytesMax);
  const char* at = head.data();
  if (quorate_utf8::find_invalid(at, at + head.size()) == at) {
    text->remove_prefix(1);
    return std::nullopt;
  }
  const char32_t character = quorate_utf8::unchecked::next(at);
  text->remove_prefix(static_cast<size_t>(at - head.data()));
  return character;
}

void AppendUtf8(char32_t character, std::string* out) {
  quorate_utf8::unchecked::append(character, std::back_inserter(*out));
}

bool IsFileText(absl::string_view text) { return IsUtf8(text) && !absl::StrContains(text, '\0'); }

std::string DescribeEncodingProblem(absl::string_view text) {
  int64_t number = 0;
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    ++number;
    if (!IsFileText(line)) return absl::StrCat("line ", number, " ", kNotFileText);
  }
  return "";
}

std::string ReadableText(absl::string_view text) {
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    const absl::string_view before = text;
    const std::optional<char32_t> c = TakeUtf8Character(&text);
    if (c.has_value() && !NeedsEscape(*c)) {
      out.append(before.data(), before.size() - text.size());
    } else if (c == U'\n' || c == U'\r' || c == U'\t') {
      out += c == U'\n' ? "\\n" : c == U'\r' ? "\\r" : "\\t";
    } else if (c.has_value() && *c >= 0x80) {
      absl::StrAppendFormat(&out, "\\u%04x", uint32_t{*c});
    } else {
      absl::StrAppendFormat(&out, "\\x%02x", static_cast<uint8_t>(before[0]));
    }
  }
  return out;
}

std::string QuotedText(absl::string_view text) {
  return absl::StrCat("\"", ReadableText(absl::StrReplaceAll(text, {{"\\", "\\\\"}, {"\"", "\\\""}})), "\"");
}

std::string ShellWord(absl::string_view text) {
  const auto is_plain = [](unsigned char c) { return absl::ascii_isalnum(c) || absl::StrContains("/._-:,=@", c); };
  if (!text.empty() && std::ranges::all_of(text, is_plain)) return std::string(text);
  return absl::StrCat("'", absl::StrReplaceAll(ReadableText(text), {{"'", R"('\'')"}}), "'");
}

std::string ReadableJson(absl::string_view json) {
  std::string out;
  out.reserve(json.size());
  while (!json.empty()) {
    const absl::string_view before = json;
    const char32_t c = TakeUtf8Character(&json).value_or(0);
    // JSON allows the characters below a space only between its values.
    if (c >= U' ' && NeedsEscape(c)) {
      absl::StrAppendFormat(&out, "\\u%04x", uint32_t{c});
    } else {
      out.append(before.data(), before.size() - json.size());
    }
  }
  return out;
}

}  // namespace quorate
