#include "wire/coordinator_key.h"

#include <cstddef>

namespace quorate::wire {
namespace {

constexpr uint32_t kReplacement = 0xfffd;  // Java's substitute for invalid UTF-8

// Removes one UTF-8 character from the front of `text`, and returns its code point. Unlike TakeUtf8Character, it
// accepts surrogates and overlong forms. A stricter decoder would move such a group away from its stored offsets.
uint32_t NextCharacter(absl::string_view* text) {
  const auto byte = [text](size_t i) { return static_cast<uint8_t>((*text)[i]); };
  const uint8_t first = byte(0);
  const size_t length = first < 0x80 ? 1 : first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  uint32_t character = first < 0x80 ? first : first & (0x7fu >> length);
  bool right = first < 0x80 || (first >= 0xc2 && first <= 0xf4 && text->size() >= length);
  for (size_t i = 1; right && i < length; ++i) {
    right = (byte(i) & 0xc0) == 0x80;
    character = character << 6 | (byte(i) & 0x3fu);
  }
  text->remove_prefix(right ? length : 1);
  return right ? character : kReplacement;
}

}  // namespace

int32_t CoordinatorPartition(absl::string_view key, int32_t partitions) {
  uint32_t hash = 0;
  while (!key.empty()) {
    const uint32_t character = NextCharacter(&key);
    if (character >= 0x10000) {  // Java hashes such a character as two UTF-16 surrogates
      hash = 31 * hash + (0xd7c0 + (character >> 10));
      hash = 31 * hash + (0xdc00 | (character & 0x3ff));
    } else {
      hash = 31 * hash + character;
    }
  }
  const auto number = static_cast<int32_t>(hash);
  return number == INT32_MIN ? 0 : (number < 0 ? -number : number) % partitions;
}

}  // namespace quorate::wire
