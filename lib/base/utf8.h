// File: base/utf8.h
//
// What the libraries need of UTF-8 beyond quorate/text.h. Only utf8.cc includes utfcpp.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BASE_UTF8_H_
#define QUORATE_BASE_UTF8_H_

#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "quorate/text.h"

namespace quorate {

// Removes the first character from `text`, which must not be empty. If that isn't valid UTF-8, it removes one byte, and
// returns nullopt.
std::optional<char32_t> TakeUtf8Character(absl::string_view* text);
// `character` must be below 0x110000, and no surrogate.
void AppendUtf8(char32_t character, std::string* out);
// Terminals interpret both ranges.
inline bool IsControlCharacter(char32_t c) { return c < 0x20 || (c >= 0x7F && c < 0xA0); }

// Whether a parser may take `text` from a file: it is UTF-8, and has no zero byte, which wider encodings are full of.
bool IsFileText(absl::string_view text);
// Follows the name of what fails IsFileText.
inline constexpr absl::string_view kNotFileText = "isn't UTF-8 text: save the file as UTF-8";

}  // namespace quorate

#endif  // QUORATE_BASE_UTF8_H_
