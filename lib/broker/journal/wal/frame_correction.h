// File: broker/journal/wal/frame_correction.h
//
// Corrects one damaged byte in a frame or a segment header. A frame with a wrong checksum can't be used uncorrected:
// the damage may be in its header, so the frame may name the wrong partition.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BROKER_JOURNAL_WAL_FRAME_CORRECTION_H_
#define QUORATE_BROKER_JOURNAL_WAL_FRAME_CORRECTION_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "broker/journal/wal/frame_codec.h"
#include "quorate/types.h"

namespace quorate::journal {

// Returns the header at the start of `bytes`, with its magic and position corrected. Returns nullopt if more than one
// byte of these two fields is wrong. The caller must still verify the checksum, because the bytes may be an old frame
// in a reused segment file.
std::optional<std::string> CorrectMagicAndPosition(absl::string_view bytes, uint64_t position);

// Returns the frame as it was written, if exactly one damaged byte explains the wrong checksum. That byte may be in the
// frame's header or in a batch's head. If the body is short and holds no batches, the function can also correct one
// flipped bit in the body. `frame` must contain both the header and the body.
std::optional<std::string> CorrectFrame(const FrameCodec& codec, const FrameHeader& header, absl::string_view frame);

// Returns the frame as it was written, if one byte of its length field or kind field is damaged. The frame must be at
// the start of `rest`.
std::optional<std::string> CorrectLengthOrKind(const FrameCodec& codec, uint64_t position, absl::string_view rest);

// Whether `frame` is intact except for one byte of its header. The frame must be of kind kBatches.
bool IsOnlyHeaderDamaged(const FrameCodec& codec, uint64_t position, absl::string_view frame);

// Parses the segment header in a block that may have one damaged byte.
std::optional<SegmentHeader> CorrectSegmentHeader(absl::string_view block, DirectoryId directory, uint64_t position);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_WAL_FRAME_CORRECTION_H_
