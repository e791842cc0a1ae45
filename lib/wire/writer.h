// File: wire/writer.h
//
// Puts Kafka's primitive types together to what a socket writes: a list of pieces. Small things are copied into one
// piece of memory; record batches that others own stay where they are, in memory or in a file, as pieces between.
//
// Not thread-safe.
#ifndef QUORATE_WIRE_WRITER_H_
#define QUORATE_WIRE_WRITER_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/piece.h"
#include "wire/big_endian.h"

namespace quorate::wire {

class Writer {
 public:
  template <typename T>
  void Int(T value) {
    char bytes[sizeof(T)];
    WriteBigEndian(value, bytes);
    Bytes({bytes, sizeof(T)});
  }
  void Uvarint(uint32_t value);
  void ZigZag(int64_t value);
  void Bytes(absl::string_view bytes);
  void Append(const Piece& piece);

  [[nodiscard]] size_t size() const { return own_.size() + foreign_bytes_; }
  // What was copied, without the foreign pieces.
  [[nodiscard]] const std::string& own() const { return own_; }
  // Overwrites four bytes that were written before any foreign piece.
  void PatchInt32(size_t position, int32_t value) { WriteBigEndian(value, own_.data() + position); }

  // All of it, in order. The writer is empty afterwards.
  std::vector<Piece> Finish();

 private:
  struct Foreign {
    size_t position;  // how much of own_ comes before it
    Piece piece;
  };
  std::string own_;
  std::vector<Foreign> foreign_;
  size_t foreign_bytes_ = 0;
};

// The bytes of pieces that all lie in memory.
std::string Join(const std::vector<Piece>& pieces);

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_WRITER_H_
