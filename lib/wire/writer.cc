#include "wire/writer.h"

#include <memory>

namespace quorate::wire {
namespace {

// Up to here a copy costs less than one more entry in the system's list of buffers.
constexpr size_t kCopiedBytesMax = 512;

}  // namespace

// Not inlined: each field of each message calls it.
[[gnu::noinline]] void Writer::Bytes(absl::string_view bytes) { own_.append(bytes.data(), bytes.size()); }

void Writer::Uvarint(uint32_t value) {
  while (value >= 0x80) {
    own_.push_back(static_cast<char>(value | 0x80));
    value >>= 7;
  }
  own_.push_back(static_cast<char>(value));
}

void Writer::ZigZag(int64_t value) {
  uint64_t bits = (static_cast<uint64_t>(value) << 1) ^ static_cast<uint64_t>(value >> 63);
  while (bits >= 0x80) {
    own_.push_back(static_cast<char>(bits | 0x80));
    bits >>= 7;
  }
  own_.push_back(static_cast<char>(bits));
}

void Writer::Append(const Piece& piece) {
  if (piece.size() == 0) return;
  if (piece.file == nullptr && piece.size() <= kCopiedBytesMax) {
    Bytes(piece.memory);
    return;
  }
  foreign_.push_back({own_.size(), piece});
  foreign_bytes_ += piece.size();
}

std::vector<Piece> Writer::Finish() {
  auto own = std::make_shared<const std::string>(std::move(own_));
  std::vector<Piece> pieces;
  pieces.reserve(2 * foreign_.size() + 1);
  size_t done = 0;
  const auto own_up_to = [&](size_t position) {
    if (position == done) return;
    pieces.push_back({.owner = own, .memory = absl::string_view(*own).substr(done, position - done)});
    done = position;
  };
  for (Foreign& foreign : foreign_) {
    own_up_to(foreign.position);
    pieces.push_back(std::move(foreign.piece));
  }
  own_up_to(own->size());
  *this = Writer();
  return pieces;
}

std::string Join(const std::vector<Piece>& pieces) {
  std::string bytes;
  for (const Piece& piece : pieces) bytes.append(piece.memory.data(), piece.memory.size());
  return bytes;
}

}  // namespace quorate::wire
