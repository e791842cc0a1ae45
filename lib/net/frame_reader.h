// File: net/frame_reader.h
//
// Splits a byte stream into frames that begin with a four-byte length. The length is checked before memory is
// allocated. A frame's buffer starts small and grows as the bytes arrive. So a peer that announces a gigabyte and sends
// nothing costs almost nothing. A buffer holds at most 64 KiB or four times the bytes that have arrived, whichever is
// more.
//
// There is one exception, which saves copying when a peer sends frames of similar sizes. A frame gets its whole buffer
// at once if the frame is at most four times as long as the peer's longest earlier frame. The exception doesn't apply
// to frames above 16 MiB, or while memory is short.
//
// Each frame has its own reference-counted buffer, so record batches can point into it on their way to the log. A small
// frame is copied into its buffer once. For a large frame, only the start is copied, and the rest is read directly into
// the buffer. The caller repeats two steps:
//
//   1. Read from the socket into Space(), and let any further bytes go to a scratch buffer.
//   2. Call Fill with the number of bytes read into Space(). Then call Next until the scratch bytes are used up.
//
// Only one thread may use a FrameReader. The class uses no sockets and no clock.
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
  absl::string_view bytes;            // excludes the length prefix
};

class FrameBuffers;

class FrameReader {
 public:
  explicit FrameReader(size_t frame_bytes_max) : frame_bytes_max_(frame_bytes_max) {}

  // The new limit applies to every frame whose length prefix hasn't been read yet.
  void set_frame_bytes_max(size_t bytes) { frame_bytes_max_ = bytes; }
  // While memory is short, the reader sizes a buffer only by the bytes that have arrived, and ignores earlier frames.
  void set_memory_is_short(bool is_short) { memory_is_short_ = is_short; }

  // Returns the memory into which the caller reads the next bytes of the current frame. The span is empty between
  // frames. It is also empty if an allocation has failed, and Next then reports the failure.
  absl::Span<char> Space();
  // Reports that the caller has read `n` bytes into Space().
  void Fill(size_t n) { arrived_ += n; }
  // Returns the next whole frame. `*bytes` is input that the caller has read from the socket, and that isn't parsed
  // yet. Next consumes as much of it as the frame needs, and returns nullopt if the input runs out first. Fails with
  // InvalidArgument if the length is negative or above the limit, and with ResourceExhausted if there is no memory. The
  // stream is unusable after either error.
  absl::StatusOr<std::optional<Frame>> Next(absl::string_view* bytes);

  // Whether a frame is partly read, and how much memory it holds.
  [[nodiscard]] bool in_frame() const { return buffer_ != nullptr || length_bytes_ > 0; }
  [[nodiscard]] size_t memory() const { return capacity_; }
  // The current frame's announced length, or 0 until its length prefix is complete.
  [[nodiscard]] size_t frame_bytes() const { return buffer_ != nullptr ? length_ : 0; }
  // How many of those bytes have arrived.
  [[nodiscard]] size_t arrived_bytes() const { return buffer_ != nullptr ? arrived_ : 0; }
  // Whether the current frame is large enough to be read directly into its own buffer. Between two frames, the result
  // describes the previous frame.
  [[nodiscard]] bool has_large_frames() const;

 private:
  [[nodiscard]] size_t FirstCapacity(size_t arrived) const;
  bool Reserve(size_t capacity);  // returns false if there is no memory
  absl::StatusOr<bool> TakeLength(absl::string_view* bytes);

  size_t frame_bytes_max_;
  bool memory_is_short_ = false;
  size_t last_length_ = 0;  // the length of the last complete frame
  size_t greatest_length_ = 0;
  std::shared_ptr<FrameBuffers> buffers_;  // null until the first large frame
  uint32_t length_ = 0;
  int length_bytes_ = 0;  // bytes of the length received so far; 0 between frames
  std::shared_ptr<char[]> buffer_;
  size_t capacity_ = 0;
  size_t arrived_ = 0;
};

}  // namespace quorate::net

#endif  // QUORATE_NET_FRAME_READER_H_
