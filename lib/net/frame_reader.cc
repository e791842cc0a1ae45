#include "net/frame_reader.h"

#include <algorithm>
#include <cstring>
#include <new>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/buffer_pool.h"
#include "base/invariant.h"
#include "base/mutex.h"

namespace quorate::net {
namespace {

constexpr int kLengthBytes = 4;
// A frame's initial buffer size, and the factor by which it grows as more bytes arrive.
constexpr size_t kFirstBytes = 64u << 10;
constexpr size_t kGrowth = 4;
// The first two bytes of a TLS alert.
constexpr uint32_t kTlsAlertStart = 0x1503;
// A frame of at least this length is read directly into its own buffer, because a copy costs more than an extra system
// call.
constexpr size_t kLargeFrameBytes = 32u << 10;
// Buffers below this size aren't pooled. The allocator reuses them anyway, and a pool would only fragment the heap.
constexpr size_t kReusedFrameBytesMin = 128u << 10;
// The pool keeps at most this many bytes of unused buffers. That is enough for one fetch response to a follower. It is
// also enough for the buffers that are freed together when the broker evicts record batches from its in-memory cache.
constexpr size_t kIdleFrameBytesMax = 12u << 20;
// A frame normally gets its whole buffer up front if it is at most kGrowth times as long as the peer's longest earlier
// frame. That rule applies only up to this length. A longer frame's buffer starts small, and grows as the bytes arrive.
constexpr size_t kUsualFrameBytesMax = 16u << 20;

absl::Status NoMemory() { return absl::ResourceExhaustedError("there is no memory for a frame"); }

}  // namespace

// A buffer that isn't zeroed. The frame overwrites the bytes anyway, and pages that are never written use no memory.
class FrameBuffer {
 public:
  void reserve(size_t bytes) {
    bytes_ = std::make_unique_for_overwrite<char[]>(kSkewBytes + bytes);
    capacity_ = bytes;
  }
  [[nodiscard]] size_t capacity() const { return capacity_; }
  [[nodiscard]] char* data() const { return bytes_.get() + kSkewBytes; }

 private:
  // The data begins this many bytes into the allocation. Some AMD processors copy three times slower if the source and
  // the destination have nearly the same offset within a page. Without the skew, that would be common: a socket's data
  // often begins at page offset 0, and a large allocation begins at page offset 16.
  static constexpr size_t kSkewBytes = 2048;

  std::unique_ptr<char[]> bytes_;
  size_t capacity_ = 0;
};

// The pool of frame buffers. All FrameReaders of the process share one pool, which is freed with the last reader that
// uses it.
class FrameBuffers : public BufferPool<FrameBuffer> {
 public:
  FrameBuffers() : BufferPool(kIdleFrameBytesMax) {}

  static std::shared_ptr<FrameBuffers> Shared() {
    struct Current {
      Mutex mutex;
      std::weak_ptr<FrameBuffers> pool QUORATE_GUARDED_BY(mutex);
    };
    static auto* const current = new Current;  // never destroyed, since I/O threads may run during the exit
    const MutexLock lock(current->mutex);
    std::shared_ptr<FrameBuffers> pool = current->pool.lock();
    if (pool == nullptr) current->pool = pool = std::make_shared<FrameBuffers>();
    return pool;
  }
};

bool FrameReader::has_large_frames() const { return (buffer_ != nullptr ? length_ : last_length_) >= kLargeFrameBytes; }

size_t FrameReader::FirstCapacity(size_t arrived) const {
  const bool is_usual = !memory_is_short_ && length_ <= std::min(greatest_length_ * kGrowth, kUsualFrameBytesMax);
  return is_usual ? length_ : std::min<size_t>(length_, std::max(kFirstBytes, arrived * kGrowth));
}

bool FrameReader::Reserve(size_t capacity) {
  QUORATE_INVARIANT(capacity >= arrived_ && capacity <= length_, "capacity=", capacity, " arrived=", arrived_,
                    " length=", length_);
  std::shared_ptr<char[]> larger;
  try {
    if (capacity < kReusedFrameBytesMin) {
      larger = std::make_shared_for_overwrite<char[]>(capacity);
    } else {
      if (buffers_ == nullptr) buffers_ = FrameBuffers::Shared();
      const std::shared_ptr<FrameBuffer> pooled = buffers_->Take(capacity);
      larger = std::shared_ptr<char[]>(pooled, pooled->data());
    }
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

// Reads the length prefix. Returns true once all four bytes have arrived.
absl::StatusOr<bool> FrameReader::TakeLength(absl::string_view* bytes) {
  while (length_bytes_ < kLengthBytes) {
    if (bytes->empty()) return false;
    length_ = length_ << 8 | static_cast<uint8_t>(bytes->front());
    bytes->remove_prefix(1);
    ++length_bytes_;
    if (length_bytes_ == kLengthBytes && length_ > frame_bytes_max_) {
      if (length_ >> 16 == kTlsAlertStart) {
        return absl::UnauthenticatedError(
            "the port expects TLS, but this client doesn't use TLS: check security.protocol");
      }
      return absl::InvalidArgumentError(absl::StrCat("the peer announced a frame of ", static_cast<int32_t>(length_),
                                                     " bytes; at most ", frame_bytes_max_, " are allowed"));
    }
  }
  return true;
}

absl::StatusOr<std::optional<Frame>> FrameReader::Next(absl::string_view* bytes) {
  absl::StatusOr<bool> begun = TakeLength(bytes);
  if (!begun.ok()) return begun.status();
  if (!*begun) return std::nullopt;
  if (buffer_ == nullptr && !Reserve(FirstCapacity(bytes->size()))) return NoMemory();
  while (arrived_ < length_ && !bytes->empty()) {
    const absl::Span<char> space = Space();
    if (space.empty()) return NoMemory();
    const size_t n = std::min(space.size(), bytes->size());
    std::memcpy(space.data(), bytes->data(), n);
    bytes->remove_prefix(n);
    Fill(n);
  }
  if (arrived_ < length_) return std::nullopt;
  // A count above the frame's length would mean that bytes were written past the end of the buffer.
  if (!QUORATE_INVARIANT(arrived_ == length_, "arrived=", arrived_, " length=", length_)) {
    return absl::InternalError("a frame exceeds its declared length");
  }
  const absl::string_view whole(buffer_.get(), length_);
  Frame frame{std::move(buffer_), whole};
  buffer_ = nullptr;
  last_length_ = length_;
  greatest_length_ = std::max(greatest_length_, last_length_);
  length_ = 0;
  length_bytes_ = 0;
  capacity_ = 0;
  arrived_ = 0;
  return frame;
}

}  // namespace quorate::net
