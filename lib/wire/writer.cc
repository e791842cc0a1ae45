#include "wire/writer.h"

#include <memory>

namespace quorate::wire {
namespace {

// Up to this size a copy costs less than one more iovec entry.
constexpr size_t kCopiedBytesMax = 512;
// Extra capacity that a writer reserves. Most responses fit into it, and so need one allocation.
constexpr size_t kSpareBytes = 128;

}  // namespace

// The string doubles its capacity by itself.
[[gnu::noinline]] void Writer::Grow(size_t bytes) { own_.resize(used_ + bytes + kSpareBytes); }

void Writer::ZigZag(int64_t value) { Varint((static_cast<uint64_t>(value) << 1) ^ static_cast<uint64_t>(value >> 63)); }

void Writer::Append(const Piece& piece) {
  if (piece.size() == 0) return;
  if (piece.file == nullptr && piece.size() <= kCopiedBytesMax) {
    Bytes(piece.memory);
    return;
  }
  foreign_.push_back({used_, piece});
  foreign_bytes_ += piece.size();
}

std::vector<Piece> Writer::Finish() {
  own_.resize(used_);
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
