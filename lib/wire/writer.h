// File: wire/writer.h
//
// Encodes Kafka's primitive types into a list of buffer slices for a socket. Small values are copied into one buffer.
// Large record batches aren't copied: they stay in their owner's memory or file, and the list only refers to them. A
// slice that refers to such a batch is called a "foreign" slice.
//
// Not thread-safe.
#ifndef QUORATE_WIRE_WRITER_H_
#define QUORATE_WIRE_WRITER_H_

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/buffer_slice.h"
#include "wire/big_endian.h"

namespace quorate::wire {

class Writer {
 public:
  template <typename T>
  void Int(T value) {
    WriteBigEndian(value, Extend(sizeof(T)));
  }
  void Uvarint(uint32_t value) { Varint(value); }
  void ZigZag(int64_t value);
  void Bytes(absl::string_view bytes) { std::copy(bytes.begin(), bytes.end(), Extend(bytes.size())); }
  void Append(const BufferSlice& slice);
  void Reserve(size_t bytes) { own_.reserve(bytes); }
  // Makes the encoder cut each string to Kafka's limit of 32,767 bytes. An error message that quotes a long name can
  // exceed that limit, and a Java client can't decode such a response.
  void CutLongStrings() { cuts_long_strings_ = true; }
  [[nodiscard]] bool cuts_long_strings() const { return cuts_long_strings_; }

  [[nodiscard]] size_t size() const { return used_ + foreign_bytes_; }
  // Returns the bytes in the writer's own buffer, which excludes the foreign slices. The view is valid until the next
  // write.
  [[nodiscard]] absl::string_view own() const { return {own_.data(), used_}; }
  // Overwrites the four bytes at `position`, which must come before the first foreign slice.
  void PatchInt32(size_t position, int32_t value) { WriteBigEndian(value, own_.data() + position); }

  // Returns everything that was written, in order. The writer is empty afterwards.
  std::vector<BufferSlice> Finish();
  // Returns own() as a string with little spare capacity. The writer must have no foreign slices, and is empty
  // afterwards.
  std::string TakeOwn();

 private:
  struct Foreign {
    size_t position;  // the number of bytes of own_ that precede this slice
    BufferSlice slice;
  };

  // Extends the output by `bytes` bytes, and returns their address for the caller to fill. Writing an integer this way
  // is faster than std::string::append, which costs two function calls.
  char* Extend(size_t bytes) {
    if (used_ + bytes > own_.size()) Grow(bytes);
    return own_.data() + std::exchange(used_, used_ + bytes);
  }
  void Grow(size_t bytes);
  void Varint(uint64_t value) {
    for (; value >= 0x80; value >>= 7) Int(static_cast<uint8_t>(value | 0x80));
    Int(static_cast<uint8_t>(value));
  }

  std::string own_;  // the copied bytes; only the first used_ are valid
  size_t used_ = 0;
  std::vector<Foreign> foreign_;
  size_t foreign_bytes_ = 0;
  bool cuts_long_strings_ = false;
};

// Concatenates slices that are all in memory.
std::string Join(const std::vector<BufferSlice>& slices);

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_WRITER_H_
