#include "base/crc32c.h"

#if defined(QUORATE_ISAL)
#include <isa-l/crc.h>
#elif defined(QUORATE_ABSL_CRC32C)
#include "absl/crc/crc32c.h"
#else
#include "base/portable_crc.h"
#endif

#include <algorithm>
#include <climits>

namespace quorate {

uint32_t ExtendCrc32c(uint32_t crc_of_a, absl::string_view b) {
#if defined(QUORATE_ISAL)
  // ISA-L keeps the inverted register and leaves the final inversion to us; its length is an int.
  uint32_t state = ~crc_of_a;
  while (!b.empty()) {
    const size_t step = std::min<size_t>(b.size(), INT_MAX);
    auto* bytes = reinterpret_cast<unsigned char*>(const_cast<char*>(b.data()));
    state = crc32_iscsi(bytes, static_cast<int>(step), state);
    b.remove_prefix(step);
  }
  return ~state;
#elif defined(QUORATE_ABSL_CRC32C)
  return static_cast<uint32_t>(absl::ExtendCrc32c(absl::crc32c_t{crc_of_a}, b));
#else
  return ExtendPortableCrc32c(crc_of_a, b);
#endif
}

uint32_t Crc32c(absl::string_view data) { return ExtendCrc32c(0, data); }

}  // namespace quorate
