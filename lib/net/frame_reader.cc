#include "net/frame_reader.h"

#include <algorithm>
#include <cstring>
#include <new>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"

namespace quorate::net {
namespace {

constexpr int kLengthBytes = 4;
// A frame's initial buffer size, and the factor by which it grows as more bytes arrive.
constexpr size_t kFirstBytes = 64u << 10;
constexpr size_t kGrowth = 4;
// The first two bytes of a TLS alert.
constexpr uint32_t kTlsAlertStart = 0x1503;

absl::Status NoMemory() { return absl::ResourceExhaustedError("there is no memory for a frame"); }

}  // namespace

bool FrameReader::Reserve(size_t capacity) {
  QUORATE_INVARIANT(capacity >= arrived_ && capacity <= length_, "capacity=", capacity, " arrived=", arrived_,
                    " length=", length_);
  std::shared_ptr<char[]> larger;
  try {
    // The buffer isn't zeroed, because it is overwritten at once, and untouched pages cost nothing.
    larger = std::make_shared_for_overwrite<char[]>(capacity);
  } catch (const std::bad_alloc&) {
    return false;
  }
  if (arrived_ > 0) std::memcpy(larger.get(), buffer_.get(), arrived_);
  buffer_ = std::move(larger);
  capacity_ = capacity;
  return true;
}

absl::Span<char> FrameReader::Space() {
  if (buffer_ == nullptr) return {};
  if (arrived_ == capacity_ && capacity_ < length_) Reserve(std::min<size_t>(length_, capacity_ * kGrowth));
  return {buffer_.get() + arrived_, capacity_ - arrived_};
}

// True when all four bytes are there.
absl::StatusOr<bool> FrameReader::TakeLength(absl::string_view* bytes) {
  while (length_bytes_ < kLengthBytes) {
    if (bytes->empty()) return false;
    length_ = length_ << 8 | static_cast<uint8_t>(bytes->front());
    bytes->remove_prefix(1);
    ++length_bytes_;
    if (length_bytes_ == kLengthBytes && length_ > frame_bytes_max_) {
      if (length_ >> 16 == kTlsAlertStart) {
        return absl::UnauthenticatedError("the port expects TLS, and this side doesn't use it (security.protocol)");
      }
      return absl::InvalidArgumentError(absl::StrCat("a frame of ", static_cast<int32_t>(length_),
                                                     " bytes is announced; at most ", frame_bytes_max_,
                                                     " are allowed"));
    }
  }
  return true;
}

absl::StatusOr<std::optional<Frame>> FrameReader::Next(absl::string_view* bytes) {
  absl::StatusOr<bool> begun = TakeLength(bytes);
  if (!begun.ok()) return begun.status();
  if (!*begun) return std::nullopt;
  if (buffer_ == nullptr) {
    const bool whole = bytes->size() >= length_;
    if (!Reserve(whole ? length_ : std::min<size_t>(length_, std::max(kFirstBytes, bytes->size() * kGrowth))))
      return NoMemory();
  }
  while (arrived_ < length_ && !bytes->empty()) {
    const absl::Span<char> space = Space();
    if (space.empty()) return NoMemory();
    const size_t n = std::min(space.size(), bytes->size());
    std::memcpy(space.data(), bytes->data(), n);
    bytes->remove_prefix(n);
    Fill(n);
  }
  if (arrived_ < length_) return std::nullopt;
  // More bytes than the buffer holds would have corrupted the memory after it.
  if (!QUORATE_INVARIANT(arrived_ == length_, "arrived=", arrived_, " length=", length_)) {
    return absl::InternalError("a frame was longer than it said");
  }
  const absl::string_view whole(buffer_.get(), length_);
  Frame frame{std::move(buffer_), whole};
  buffer_ = nullptr;
  length_ = 0;
  length_bytes_ = 0;
  capacity_ = 0;
  arrived_ = 0;
  return frame;
}

}  // namespace quorate::net
