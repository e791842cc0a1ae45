// File: broker/journal/wal/frame_scanner.h
//
// The journal is the write-ahead log that all partitions of a data directory share. Its files are called segments, and
// its entries are called frames.
//
// FrameScanner reads the frames of one segment in order. Frames are written in groups. Each group is padded with zeros
// up to the next block boundary. The scan ends at the first bytes that are neither a frame nor such padding.
//
// The methods do blocking I/O. Only one thread at a time may call them.
#ifndef QUORATE_BROKER_JOURNAL_WAL_FRAME_SCANNER_H_
#define QUORATE_BROKER_JOURNAL_WAL_FRAME_SCANNER_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "broker/journal/wal/frame_codec.h"
#include "broker/journal/wal/journal_segments.h"

namespace quorate::journal {

class FrameScanner {
 public:
  // `segment` and `codec` must outlive this object. `from` is a position in the segment where a group begins.
  FrameScanner(const JournalSegment* segment, const FrameCodec* codec, uint64_t from);

  struct Frame {
    FrameHeader header;
    absl::string_view bytes;         // header and body; valid until the next call
    bool is_corrected = false;       // one byte is damaged on disk, and is corrected in `bytes`
    bool is_body_corrected = false;  // the corrected byte is in the body
    [[nodiscard]] absl::string_view body() const { return bytes.substr(FrameHeader::kBytes, header.body_bytes); }
  };
  // Returns the next frame below `limit`. After nullopt, end() is where the next frame would have begun.
  absl::StatusOr<std::optional<Frame>> Next(uint64_t limit);
  // The end of the last returned frame, without its group's padding.
  [[nodiscard]] uint64_t end() const { return end_; }

  // The result of searching the rest of the segment, after end(). Recovery uses it to decide whether the scan stopped
  // at the journal's real end, or at damage that hides durable frames.
  struct Rest {
    // Each frame's header says how far the journal was durable when the frame was written (`synced_through`). The
    // search looks for a frame at the start of every block, and `mark` is the highest `synced_through` that it finds. A
    // value beyond end() proves that durable frames are unreadable.
    uint64_t mark = 0;
    uint64_t synced_end = 0;   // the highest position that a sync marker (frame_codec.h) declares durable
    bool has_remains = false;  // there are traces of later frames, which may have been synced
  };
  absl::StatusOr<Rest> ScanRest();

 private:
  // Returns `bytes` bytes from `position`, or fewer at the end of the file. The view is valid until the next call.
  absl::StatusOr<absl::string_view> Window(uint64_t position, uint64_t bytes);
  absl::StatusOr<std::optional<Frame>> FrameAt(uint64_t position);
  // Fails if the frame is intact but its kind is unknown to this release.
  absl::Status CheckKind(absl::string_view head, uint64_t position);
  // Returns true if the bytes after the last valid frame look like a damaged frame rather than unused space. The method
  // looks at end() and at the next block boundary.
  absl::StatusOr<bool> HasBrokenSuccessor();

  const JournalSegment* const segment_;
  const FrameCodec* const codec_;
  uint64_t end_;
  uint64_t group_;  // where the group of the last frame began
  std::string window_;
  uint64_t window_position_ = 0;
  std::string corrected_;
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_WAL_FRAME_SCANNER_H_
