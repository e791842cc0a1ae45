#include "wire/reader.h"

namespace quorate::wire {

uint32_t Reader::Uvarint() {
  uint32_t value = 0;
  for (int shift = 0; shift < 35; shift += 7) {
    const auto byte = Int<uint8_t>();
    if (!ok_ || (shift == 28 && byte > 0x0f)) break;
    value |= static_cast<uint32_t>(byte & 0x7f) << shift;
    if (byte < 0x80) return value;
  }
  ok_ = false;
  return 0;
}

int64_t Reader::ZigZag() {
  uint64_t value = 0;
  for (int shift = 0; shift < 70; shift += 7) {
    const auto byte = Int<uint8_t>();
    if (!ok_ || (shift == 63 && byte > 0x01)) break;
    value |= static_cast<uint64_t>(byte & 0x7f) << shift;
    if (byte < 0x80) return static_cast<int64_t>(value >> 1) ^ -static_cast<int64_t>(value & 1);
  }
  ok_ = false;
  return 0;
}

}  // namespace quorate::wire
