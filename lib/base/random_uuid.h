// File: base/random_uuid.h
//
// Makes random ids for clusters and directories.
#ifndef QUORATE_BASE_RANDOM_UUID_H_
#define QUORATE_BASE_RANDOM_UUID_H_

#include <cstdint>

#include "quorate/environment.h"
#include "quorate/types.h"

namespace quorate {

// Returns a version 4 UUID, which is never one of the reserved ids. The top bit is clear, so that the UUID's base64
// text never begins with '-'. A command-line parser would mistake such a text for an option.
inline Uuid RandomUuid(Random* random) {
  const uint64_t high = (random->Next() & 0x7FFF'FFFF'FFFF'0FFF) | 0x4000;
  const uint64_t low = (random->Next() & 0x3FFF'FFFF'FFFF'FFFF) | 0x8000'0000'0000'0000;
  return Uuid(high, low);
}

}  // namespace quorate

#endif  // QUORATE_BASE_RANDOM_UUID_H_
