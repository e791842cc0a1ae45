#include "wire/allocations.h"

#include <atomic>
#include <cstdlib>
#include <new>

namespace {
std::atomic<size_t> allocated_bytes{0};
}  // namespace

// The nothrow form of operator new must be replaced too. Otherwise AddressSanitizer would supply its own version, and
// would report a mismatch when the operator delete below passes that version's memory to free().
void* operator new(size_t size, const std::nothrow_t& /*tag*/) noexcept {
  allocated_bytes += size;
  return std::malloc(size);
}
void* operator new(size_t size) {
  if (void* memory = operator new(size, std::nothrow)) return memory;
  throw std::bad_alloc();
}
void operator delete(void* memory) noexcept { std::free(memory); }
void operator delete(void* memory, size_t /*size*/) noexcept { std::free(memory); }

namespace quorate::wire {

size_t AllocatedBytes() { return allocated_bytes; }

}  // namespace quorate::wire
