// File: journal/wal/frame_correction.h
//
// A frame's checksum covers its header and the first 21 bytes of each batch. A wrong one alone doesn't say whether the
// header can be believed, and so which partition is hit. Finding the damaged byte does.
//
// Pure functions; any thread.
#ifndef QUORATE_JOURNAL_WAL_FRAME_CORRECTION_H_
#define QUORATE_JOURNAL_WAL_FRAME_CORRECTION_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "journal/wal/frame_codec.h"

namespace quorate::journal {

// The header that begins `bytes` if its magic or its position has one wrong byte, or none, with both as they should be.
// Only the checksum tells it from a frame of the segment's earlier use.
std::optional<std::string> CorrectMagicAndPosition(absl::string_view bytes, uint64_t position);

// The frame as it was written, if one damaged byte is the only explanation of its wrong checksum. The byte is in the
// header or in the head of a batch; in a short body of another kind it is one bit. `frame` has header and body.
std::optional<std::string> CorrectFrame(const FrameCodec& codec, const FrameHeader& header, absl::string_view frame);

// The frame as it was written, if one byte of its length or its kind is damaged. `rest` begins with the frame.
std::optional<std::string> CorrectLengthOrKind(const FrameCodec& codec, uint64_t position, absl::string_view rest);

// Whether one damaged byte in the header is all that is wrong with the checksum of `frame`, which has batches.
bool IsOnlyHeaderDamaged(const FrameCodec& codec, uint64_t position, absl::string_view frame);

// As ParseSegmentHeader, of a block that may have one damaged byte.
std::optional<SegmentHeader> CorrectSegmentHeader(absl::string_view block, DirectoryId directory, uint64_t position);

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_WAL_FRAME_CORRECTION_H_
