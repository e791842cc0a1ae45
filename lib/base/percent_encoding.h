// The escapes of URLs.
#ifndef QUORATE_BASE_PERCENT_ENCODING_H_
#define QUORATE_BASE_PERCENT_ENCODING_H_

#include <charconv>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"

namespace quorate {

// A percent sign without two hexadecimal digits stands for itself. So does %00, because a NUL would end a path.
inline std::string PercentDecoded(absl::string_view text) {
  std::string decoded;
  while (!text.empty()) {
    uint8_t byte = 0;
    const bool is_escape = text.size() >= 3 && text[0] == '%' &&
                           std::from_chars(text.data() + 1, text.data() + 3, byte, 16).ptr == text.data() + 3 &&
                           byte != 0;
    decoded += is_escape ? static_cast<char>(byte) : text[0];
    text.remove_prefix(is_escape ? 3 : 1);
  }
  return decoded;
}

}  // namespace quorate

#endif  // QUORATE_BASE_PERCENT_ENCODING_H_
