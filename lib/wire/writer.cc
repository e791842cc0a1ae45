#include "wire/writer.h"

#include <memory>

namespace quorate::wire {
namespace {

// Writer::Append copies a slice of up to this size, because the copy costs less than one more iovec entry.
constexpr size_t kCopiedBytesMax = 512;
// Writer::Grow adds at least this much extra space. Most responses fit into that space, and so need only one
// allocation.
constexpr size_t kSpareBytes = 128;
constexpr size_t kSpareBytesMax = 4096;  // the most extra space that Grow adds

}  // namespace

// Grow resizes the string in small steps. Most calls don't reallocate, because std::string doubles its capacity.
[[gnu::noinline]] void Writer::Grow(size_t bytes) {
  own_.resize(used_ + bytes + std::clamp(used_ / 8, kSpareBytes, kSpareBytesMax));
}

void Writer::ZigZag(int64_t value) { Varint((static_cast<uint64_t>(value) << 1) ^ static_cast<uint64_t>(value >> 63)); }

void Writer::Append(const BufferSlice& slice) {
  if (slice.size() == 0) return;
  if (slice.file == nullptr && slice.size() <= kCopiedBytesMax) {
    Bytes(slice.memory);
    return;
  }
  foreign_.push_back({used_, slice});
  foreign_bytes_ += slice.size();
}

std::string Writer::TakeOwn() {
  own_.resize(std::exchange(used_, 0));
  if (own_.capacity() - own_.size() > own_.size() / 8) own_.shrink_to_fit();
  return std::exchange(own_, {});
}

std::vector<BufferSlice> Writer::Finish() {
  own_.resize(used_);
  auto own = std::make_shared<const std::string>(std::move(own_));
  std::vector<BufferSlice> slices;
  slices.reserve(2 * foreign_.size() + 1);
  size_t done = 0;
  const auto own_up_to = [&](size_t position) {
    if (position == done) return;
    slices.push_back({.owner = own, .memory = absl::string_view(*own).substr(done, position - done)});
    done = position;
  };
  for (Foreign& foreign : foreign_) {
    own_up_to(foreign.position);
    slices.push_back(std::move(foreign.slice));
  }
  own_up_to(own->size());
  *this = Writer();
  return slices;
}

std::string Join(const std::vector<BufferSlice>& slices) {
  std::string bytes;
  for (const BufferSlice& slice : slices) bytes.append(slice.memory.data(), slice.memory.size());
  return bytes;
}

}  // namespace quorate::wire
