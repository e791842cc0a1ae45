// Measures the heap, for tests of how much memory something takes.
#ifndef QUORATE_TESTS_SUPPORT_LIVE_BYTES_H_
#define QUORATE_TESTS_SUPPORT_LIVE_BYTES_H_

#include <malloc.h>

#include <cstdint>

namespace quorate::testing {

// Returns the bytes that the allocator has handed out. Under a sanitizer, the number doesn't change.
inline int64_t LiveBytes() {
  const struct mallinfo2 info = mallinfo2();
  return static_cast<int64_t>(info.uordblks + info.hblkhd);
}

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_SUPPORT_LIVE_BYTES_H_
