// File: base/piece.h
//
// Bytes that several own and nobody changes: record batches on their way from a socket to the journal, to followers and
// to consumers are passed on as pieces and never copied. A piece lies in memory, or is a range of a file that the
// system can send by itself.
//
// Plain values; thread-safe as their owner is.
#ifndef QUORATE_BASE_PIECE_H_
#define QUORATE_BASE_PIECE_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorate/file_system.h"

namespace quorate {

struct Piece {
  std::shared_ptr<const void> owner;  // keeps what follows alive
  absl::string_view memory;           // or, if empty:
  File* file = nullptr;
  uint64_t position = 0;
  uint64_t length = 0;

  [[nodiscard]] uint64_t size() const { return file == nullptr ? memory.size() : length; }
};

inline uint64_t SizeOf(const std::vector<Piece>& pieces) {
  uint64_t size = 0;
  for (const Piece& piece : pieces) size += piece.size();
  return size;
}

}  // namespace quorate

#endif  // QUORATE_BASE_PIECE_H_
