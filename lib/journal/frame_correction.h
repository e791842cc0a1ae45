// File: journal/frame_correction.h
//
// A frame's checksum covers its header and the first 21 bytes of each batch. A wrong one alone doesn't say whether the
// header can be believed, and so which partition is hit. Finding the damaged byte does.
//
// Pure functions; any thread.
#ifndef QUORATE_JOURNAL_FRAME_CORRECTION_H_
#define QUORATE_JOURNAL_FRAME_CORRECTION_H_

#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "journal/journal_format.h"

namespace quorate::journal {

// The frame as it was written, if one damaged byte in the head of a batch is the only explanation of its wrong
// checksum. `frame` has header and body.
std::optional<std::string> CorrectBatchHead(const FrameCodec& codec, const FrameHeader& header,
                                            absl::string_view frame);

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_FRAME_CORRECTION_H_
