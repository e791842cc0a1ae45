// Counts the memory that this test program allocates.
#ifndef QUORATE_TESTS_WIRE_ALLOCATIONS_H_
#define QUORATE_TESTS_WIRE_ALLOCATIONS_H_

#include <cstddef>

namespace quorate::wire {

// Returns the total bytes that operator new has allocated in this process. Freeing memory doesn't lower the total.
size_t AllocatedBytes();

}  // namespace quorate::wire

#endif  // QUORATE_TESTS_WIRE_ALLOCATIONS_H_
