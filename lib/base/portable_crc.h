// The two checksums in plain C++, for builds without a library that has them. They take eight bytes at a step, by the
// method "slicing-by-8". crc32c.h and crc64.h define the checksums.
#ifndef QUORATE_BASE_PORTABLE_CRC_H_
#define QUORATE_BASE_PORTABLE_CRC_H_

#include <cstdint>

#include "absl/strings/string_view.h"

namespace quorate {

uint32_t ExtendPortableCrc32c(uint32_t crc_of_a, absl::string_view b);
uint64_t ExtendPortableCrc64(uint64_t crc_of_a, absl::string_view b);

}  // namespace quorate

#endif  // QUORATE_BASE_PORTABLE_CRC_H_
