// Escapes control characters in user-supplied text, such as arguments, group ids and client ids, so that they neither
// move a terminal's cursor nor break a table's lines. They are written as in C: "\x1b[31m", "\n".
#ifndef QUORATE_CLI_COMMON_SHOWN_TEXT_H_
#define QUORATE_CLI_COMMON_SHOWN_TEXT_H_

#include <string>

#include "absl/strings/str_format.h"
#include "absl/strings/string_view.h"

namespace quorate::cli {

inline std::string ShownText(absl::string_view text) {
  std::string shown;
  for (size_t i = 0; i < text.size(); ++i) {
    const auto c = static_cast<unsigned char>(text[i]);
    // Unicode has 32 more control characters, from U+0080 on.
    const bool second = c == 0xc2 && i + 1 < text.size() && (static_cast<unsigned char>(text[i + 1]) & 0xe0) == 0x80;
    if (c == '\n') {
      shown += "\\n";
    } else if (c == '\t') {
      shown += "\\t";
    } else if (c < 0x20 || c == 0x7f) {
      absl::StrAppendFormat(&shown, "\\x%02x", c);
    } else if (second) {
      absl::StrAppendFormat(&shown, "\\x%02x", static_cast<unsigned char>(text[++i]));
    } else {
      shown += text[i];
    }
  }
  return shown;
}

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMON_SHOWN_TEXT_H_
