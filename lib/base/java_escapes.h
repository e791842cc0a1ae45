// File: base/java_escapes.h
//
// Reads and writes the escapes of Java's property files: \t, \n, \r, \f, and Unicode escapes such as \u00fc. A
// character beyond U+ffff takes two Unicode escapes. A backslash before any other character removes that character's
// special meaning.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BASE_JAVA_ESCAPES_H_
#define QUORATE_BASE_JAVA_ESCAPES_H_

#include <string>

#include "absl/strings/string_view.h"

namespace quorate {

// Appends the unescaped `text`. Returns false for a \u that isn't followed by four hexadecimal digits.
bool UnescapeJava(absl::string_view text, std::string* out);

// Escapes UTF-8 text so that every properties parser reads the same value. The result is ASCII. A leading or trailing
// space is escaped, because a parser might strip it.
std::string EscapeJavaValue(absl::string_view text);

}  // namespace quorate

#endif  // QUORATE_BASE_JAVA_ESCAPES_H_
