// File: base/utf8.h
//
// UTF-8 helpers for untrusted text, such as files that may be in an older encoding, and names that a user typed.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BASE_UTF8_H_
#define QUORATE_BASE_UTF8_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"

namespace quorate {

// Returns the length in bytes of the first character of `text`, or 0 if that character isn't valid UTF-8.
size_t Utf8CharacterBytes(absl::string_view text);
bool IsUtf8(absl::string_view text);

// `code` is a code point, below 0x110000.
void AppendUtf8(uint32_t code, std::string* out);
std::string Utf8FromLatin1(absl::string_view text);

// Escapes text for use in a message. Control characters and invalid bytes become escapes such as \x0a.
std::string ReadableText(absl::string_view text);
// Like ReadableText, but quoted, for use as one value of a log line.
std::string QuotedText(absl::string_view text);

}  // namespace quorate

#endif  // QUORATE_BASE_UTF8_H_
