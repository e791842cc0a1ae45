#include "base/portable_crc.h"

#include <array>
#include <cstddef>
#include <utility>

namespace quorate {
namespace {

constexpr size_t kCrcSlices = 8;

// Entry [n][byte] is the register after `byte` and n zero bytes.
template <typename Word>
using CrcTables = std::array<std::array<Word, 256>, kCrcSlices>;

// A byte enters the register at bit `entry`, and `step` advances the register by one bit.
template <typename Word, typename Step>
constexpr CrcTables<Word> MakeCrcTables(int entry, Step step) {
  CrcTables<Word> tables{};
  for (Word byte = 0; byte < 256; ++byte) {
    Word state = byte << entry;
    for (auto& table : tables) {
      for (int bit = 0; bit < 8; ++bit) state = step(state);
      table[byte] = state;
    }
  }
  return tables;
}

constexpr auto kCrc32cTables =
    MakeCrcTables<uint32_t>(0, [](uint32_t state) { return (state >> 1) ^ ((state & 1) * 0x82F63B78u); });
constexpr auto kCrc64Tables =
    MakeCrcTables<uint64_t>(56, [](uint64_t state) { return (state << 1) ^ ((state >> 63) * 0x42F0E1EBA9EA3693u); });

}  // namespace

uint32_t ExtendPortableCrc32c(uint32_t crc_of_a, absl::string_view b) {
  uint32_t state = ~crc_of_a;
  for (; b.size() >= kCrcSlices; b.remove_prefix(kCrcSlices)) {
    const uint64_t before = std::exchange(state, 0);
#pragma GCC unroll 8
    for (size_t i = 0; i < kCrcSlices; ++i) {
      state ^= kCrc32cTables[kCrcSlices - 1 - i][static_cast<uint8_t>((before >> (8 * i)) ^ b[i])];
    }
  }
  for (const char byte : b) state = (state >> 8) ^ kCrc32cTables[0][static_cast<uint8_t>(state ^ byte)];
  return ~state;
}

uint64_t ExtendPortableCrc64(uint64_t crc_of_a, absl::string_view b) {
  uint64_t state = crc_of_a;
  for (; b.size() >= kCrcSlices; b.remove_prefix(kCrcSlices)) {
    const uint64_t before = std::exchange(state, 0);
#pragma GCC unroll 8
    for (size_t i = 0; i < kCrcSlices; ++i) {
      state ^= kCrc64Tables[kCrcSlices - 1 - i][static_cast<uint8_t>((before >> (56 - 8 * i)) ^ b[i])];
    }
  }
  for (const char byte : b) state = (state << 8) ^ kCrc64Tables[0][static_cast<uint8_t>((state >> 56) ^ byte)];
  return state;
}

}  // namespace quorate
