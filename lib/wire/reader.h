// File: wire/reader.h
//
// Reads Kafka's primitive types from the front of a frame. After the first truncated or malformed value, ok() stays
// false and all further values are zero or empty. The caller therefore needs to check ok() only once, at the end.
//
// The lengths in a frame are untrusted. The Reader accepts a length only if the frame has that many bytes left. The
// caller must also call TakeMemory before it allocates an array. These two checks limit a decoded message's memory to a
// small multiple of the frame's size.
//
// Not thread-safe; the frame must outlive the reader.
#ifndef QUORATE_WIRE_READER_H_
#define QUORATE_WIRE_READER_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "absl/strings/string_view.h"
#include "wire/big_endian.h"

namespace quorate::wire {

// Returns the memory limit for the decoded arrays of one message. An array element can take far more space in memory
// than in the frame. In the worst case, it takes 4 bytes in the frame and 72 bytes in memory, or 18 times as much. A
// small frame may use 40 times its size, which covers that worst case. A large frame may use only 4 times its size plus
// 16 MiB, because no real client sends megabytes of worst-case elements.
constexpr size_t ArrayMemoryMax(size_t frame_bytes) {
  return std::min<size_t>(frame_bytes * 40, frame_bytes * 4 + (size_t{16} << 20));
}

class Reader {
 public:
  // A decoded message may point into the frame. `owner` keeps the frame alive for that message.
  explicit Reader(absl::string_view frame, std::shared_ptr<const void> owner = nullptr)
      : rest_(frame), memory_(ArrayMemoryMax(frame.size())), owner_(std::move(owner)) {}

  template <typename T>
  T Int() {
    if (!ok_ || rest_.size() < sizeof(T)) {
      ok_ = false;
      return T{};
    }
    const T value = ReadBigEndian<T>(rest_.data());
    rest_.remove_prefix(sizeof(T));
    return value;
  }
  uint32_t Uvarint();  // 32 bits in at most five bytes
  int64_t ZigZag();    // a record's varint or varlong
  absl::string_view Bytes(size_t length);

  // Charges an array of `bytes` against this message's memory limit. Returns false if the limit is exceeded.
  [[nodiscard]] bool TakeMemory(size_t bytes) {
    if (ok_) is_over_memory_limit_ = bytes > memory_;
    ok_ = ok_ && !is_over_memory_limit_;
    if (ok_) memory_ -= bytes;
    return ok_;
  }

  void Fail() { ok_ = false; }
  [[nodiscard]] bool ok() const { return ok_; }
  [[nodiscard]] bool is_over_memory_limit() const { return is_over_memory_limit_; }
  [[nodiscard]] absl::string_view rest() const { return rest_; }
  [[nodiscard]] const std::shared_ptr<const void>& owner() const { return owner_; }

 private:
  absl::string_view rest_;
  size_t memory_;
  std::shared_ptr<const void> owner_;
  bool ok_ = true;
  bool is_over_memory_limit_ = false;
};

// Inline, because it runs for each record.
inline absl::string_view Reader::Bytes(size_t length) {
  if (!ok_ || rest_.size() < length) {
    ok_ = false;
    return {};
  }
  const absl::string_view bytes = rest_.substr(0, length);
  rest_.remove_prefix(length);
  return bytes;
}

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_READER_H_
