// File: wire/big_endian.h
//
// Reads and writes fixed-width integers in big-endian byte order, which all of Kafka's formats use. The caller must
// check that the buffer is large enough.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_WIRE_BIG_ENDIAN_H_
#define QUORATE_WIRE_BIG_ENDIAN_H_

#include <bit>
#include <cstdint>
#include <cstring>
#include <type_traits>

namespace quorate::wire {

static_assert(std::endian::native == std::endian::little, "quorate is written for little-endian machines");

template <typename T>
constexpr T SwapBytes(T value) {
  static_assert(std::is_integral_v<T>);
  using Bits = std::make_unsigned_t<T>;
  const auto bits = static_cast<Bits>(value);
  if constexpr (sizeof(T) == 8) return static_cast<T>(__builtin_bswap64(bits));
  if constexpr (sizeof(T) == 4) return static_cast<T>(__builtin_bswap32(bits));
  if constexpr (sizeof(T) == 2) return static_cast<T>(__builtin_bswap16(bits));
  return value;
}

template <typename T>
T ReadBigEndian(const char* at) {
  T value;
  std::memcpy(&value, at, sizeof(value));
  return SwapBytes(value);
}

template <typename T>
void WriteBigEndian(T value, char* at) {
  value = SwapBytes(value);
  std::memcpy(at, &value, sizeof(value));
}

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_BIG_ENDIAN_H_
