// File: partition/snapshot_fields.h
//
// Writes and reads the integer fields of a producer snapshot (docs/internals/formats/producer-note.md): little endian,
// or as zigzag varints. A varint with `previous` is the difference to that value, which then becomes the field's.
//
// One thread at a time.
#ifndef QUORATE_PARTITION_SNAPSHOT_FIELDS_H_
#define QUORATE_PARTITION_SNAPSHOT_FIELDS_H_

#include <cstdint>
#include <string>
#include <utility>

#include "base/little_endian.h"

namespace quorate::partition {

class SnapshotFieldWriter {
 public:
  SnapshotFieldWriter(bool varints, std::string* out) : varints_(varints), out_(out) {}

  template <typename T>
  void Put(T value, int64_t* previous = nullptr) {
    if (!varints_) return AppendLittleEndian(value, out_);
    auto number = static_cast<uint64_t>(static_cast<int64_t>(value));
    if (previous != nullptr) number -= static_cast<uint64_t>(std::exchange(*previous, value));
    number = (number << 1) ^ (0 - (number >> 63));
    for (; number >= 0x80; number >>= 7) out_->push_back(static_cast<char>(number | 0x80));
    out_->push_back(static_cast<char>(number));
  }

 private:
  const bool varints_;
  std::string* const out_;
};

class SnapshotFieldReader {
 public:
  SnapshotFieldReader(bool varints, ByteReader* in) : varints_(varints), in_(in) {}

  template <typename T>
  T Take(int64_t* previous = nullptr) {
    if (!varints_) return in_->Take<T>();
    uint64_t number = 0;
    for (int shift = 0; shift < 64; shift += 7) {
      const auto byte = in_->Take<uint8_t>();
      number |= static_cast<uint64_t>(byte & 0x7f) << shift;
      if (byte < 0x80) break;
    }
    number = (number >> 1) ^ (0 - (number & 1));
    if (previous == nullptr) return static_cast<T>(number);
    *previous = static_cast<int64_t>(number + static_cast<uint64_t>(*previous));
    return static_cast<T>(*previous);
  }

 private:
  const bool varints_;
  ByteReader* const in_;
};

}  // namespace quorate::partition

#endif  // QUORATE_PARTITION_SNAPSHOT_FIELDS_H_
