#include "storage/segment_mask.h"

#include <algorithm>
#include <cstring>

#include "base/little_endian.h"
#include "storage/layout.h"

namespace quorate::storage {
namespace {

// The product in GF(2^64), modulo x^64 + x^4 + x^3 + x + 1.
uint64_t FieldProduct(uint64_t a, uint64_t b) {
  constexpr uint64_t kReduction = 0x1b;
  uint64_t product = 0;
  for (; b != 0; b >>= 1) {
    if ((b & 1) != 0) product ^= a;
    a = (a << 1) ^ ((a >> 63) != 0 ? kReduction : 0);
  }
  return product;
}

}  // namespace

SegmentMask SegmentMask::Of(const MaskKey& key, Offset base) {
  const uint64_t factor = static_cast<uint64_t>(base.value()) + 1;
  SegmentMask mask;
  for (size_t i = 0; i < key.size(); ++i) {
    WriteLittleEndian(FieldProduct(key[i], factor), mask.bytes.data() + i * sizeof(uint64_t));
  }
  return mask;
}

void SegmentMask::Apply(uint64_t position, absl::string_view from, char* to) const {
  std::array<char, kBytes> turned = {};
  std::rotate_copy(bytes.begin(), bytes.begin() + static_cast<ptrdiff_t>(position % kBytes), bytes.end(),
                   turned.begin());
  // Plain arrays, which compilers turn into vector instructions.
  uint64_t mask[4];
  std::memcpy(mask, turned.data(), kBytes);
  const char* const source = from.data();
  const size_t whole = from.size() / kBytes * kBytes;
  for (size_t at = 0; at < whole; at += kBytes) {
    uint64_t words[4];
    std::memcpy(words, source + at, kBytes);
    words[0] ^= mask[0];
    words[1] ^= mask[1];
    words[2] ^= mask[2];
    words[3] ^= mask[3];
    std::memcpy(to + at, words, kBytes);
  }
  for (size_t at = whole; at < from.size(); ++at) to[at] = static_cast<char>(source[at] ^ turned[at - whole]);
}

void SegmentMask::Unmask(uint64_t position, std::string* read) const {
  const size_t plain = position < kBlockBytes ? std::min<size_t>(kBlockBytes - position, read->size()) : 0;
  Apply(position + plain, absl::string_view(*read).substr(plain), read->data() + plain);
}

}  // namespace quorate::storage
