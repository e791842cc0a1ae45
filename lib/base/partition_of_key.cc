#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"
#include "quorate/record.h"

namespace quorate {
namespace {

uint32_t ByteAt(absl::string_view bytes, size_t at) { return static_cast<unsigned char>(bytes[at]); }

// Kafka's variant of MurmurHash2, with Kafka's seed.
uint32_t Murmur2(absl::string_view bytes) {
  constexpr uint32_t kSeed = 0x9747b28c;
  constexpr uint32_t kFactor = 0x5bd1e995;
  constexpr int kShift = 24;
  uint32_t hash = kSeed ^ static_cast<uint32_t>(bytes.size());
  size_t at = 0;
  for (; bytes.size() - at >= 4; at += 4) {
    uint32_t word =
        ByteAt(bytes, at) | ByteAt(bytes, at + 1) << 8 | ByteAt(bytes, at + 2) << 16 | ByteAt(bytes, at + 3) << 24;
    word *= kFactor;
    word ^= word >> kShift;
    word *= kFactor;
    hash = (hash * kFactor) ^ word;
  }
  const size_t left = bytes.size() - at;
  if (left > 0) {
    for (size_t i = left; i-- > 0;) hash ^= ByteAt(bytes, at + i) << (8 * i);
    hash *= kFactor;
  }
  hash ^= hash >> 13;
  hash *= kFactor;
  return hash ^ hash >> 15;
}

}  // namespace

int32_t PartitionOfKey(absl::string_view key, int32_t partitions) {
  return static_cast<int32_t>((Murmur2(key) & 0x7fffffff) % static_cast<uint32_t>(std::max(partitions, 1)));
}

}  // namespace quorate
