// File: net/frame_reader.h
//
// Splits a byte stream into frames that begin with a four-byte length. A length is checked before memory is allocated
// for it, and the buffer grows only as bytes arrive, so a peer that announces a gigabyte and sends nothing costs
// nothing.
//
// Each frame has its own buffer, which is shared with any code that keeps a part of it (record batches on their way to
// the log). A small frame is copied there once. Of a large one only the beginning is copied; the rest is read in place:
//
//   read into reader.Space() and, behind it, into some buffer; then
//   reader.Fill(n) and, while bytes are left in the buffer, reader.Next(&bytes)
//
// One thread. No sockets, no clock.
#ifndef QUORATE_NET_FRAME_READER_H_
#define QUORATE_NET_FRAME_READER_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"

namespace quorate::net {

struct Frame {
  std::shared_ptr<const void> owner;  // keeps `bytes` alive
  absl::string_view bytes;            // without the length
};

class FrameReader {
 public:
  explicit FrameReader(size_t frame_bytes_max) : frame_bytes_max_(frame_bytes_max) {}

  // Applies to lengths that haven't been read yet.
  void set_frame_bytes_max(size_t bytes) { frame_bytes_max_ = bytes; }

  // The buffer into which to read the rest of the current frame, or its next part. Empty between frames, and when
  // allocation has failed, which Next then reports.
  absl::Span<char> Space();
  // `n` bytes have come into Space().
  void Fill(size_t n) { arrived_ += n; }
  // Returns the next whole frame, from the filled bytes and the front of `bytes`. Nullopt if `bytes` is used up without
  // completing one. InvalidArgument for a length that is negative or above the limit, ResourceExhausted when there is
  // no memory; the stream is unusable after either.
  absl::StatusOr<std::optional<Frame>> Next(absl::string_view* bytes);

  // Whether a frame is partly read, and how much memory it holds.
  [[nodiscard]] bool in_frame() const { return buffer_ != nullptr || length_bytes_ > 0; }
  [[nodiscard]] size_t memory() const { return capacity_; }

 private:
  bool Reserve(size_t capacity);  // false: there is no memory
  absl::StatusOr<bool> TakeLength(absl::string_view* bytes);

  size_t frame_bytes_max_;
  uint32_t length_ = 0;
  int length_bytes_ = 0;  // bytes of the length received so far; 0 between frames
  std::shared_ptr<char[]> buffer_;
  size_t capacity_ = 0;
  size_t arrived_ = 0;
};

}  // namespace quorate::net

#endif  // QUORATE_NET_FRAME_READER_H_
