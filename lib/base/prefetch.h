// File: base/prefetch.h
//
// Loads a large object into the CPU's second-level cache. The loads overlap, while code that meets a cold object waits
// for one line after the other.
#ifndef QUORATE_BASE_PREFETCH_H_
#define QUORATE_BASE_PREFETCH_H_

#include <cstddef>

namespace quorate {

template <typename T>
[[gnu::always_inline]] inline void PrefetchWhole(const T* object) {
  constexpr size_t kLineBytes = 64;
  for (size_t at = 0; at < sizeof(T); at += kLineBytes) {
    __builtin_prefetch(reinterpret_cast<const char*>(object) + at, /*rw=*/0, /*locality=*/2);
  }
}

}  // namespace quorate

#endif  // QUORATE_BASE_PREFETCH_H_
