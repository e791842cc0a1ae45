#include "broker/journal/wal/frame_scanner.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "broker/journal/errors.h"
#include "broker/journal/wal/frame_codec.h"
#include "broker/journal/wal/frame_correction.h"

namespace quorate::journal {
namespace {

constexpr uint64_t kFrameWindowBytes = 1u << 20;
constexpr size_t kOwnPositionAt = 8;
constexpr size_t kFrameMarkAt = 16;
// A group is the set of frames that were written and synced together. If damage zeroes the start of a group, the group
// looks like unused space. To tell the two apart, the scanner checks this many bytes for any nonzero byte.
constexpr uint64_t kZeroedBytesMax = 64u << 10;

std::optional<FrameScanner::Frame> ToFrame(absl::string_view bytes, uint64_t position) {
  const std::optional<FrameHeader> header = FrameCodec::Peek(bytes, position);
  if (!header.has_value()) return std::nullopt;
  return FrameScanner::Frame{*header, bytes};
}

bool IsZero(absl::string_view bytes) {
  return std::all_of(bytes.begin(), bytes.end(), [](char byte) { return byte == '\0'; });
}

// Whether a frame's header begins anywhere in the block at `position`.
bool HasFrameHeader(absl::string_view block, uint64_t position) {
  char magic[sizeof(kFrameMagic)];
  WriteLittleEndian(kFrameMagic, magic);
  for (size_t at = 0; (at = block.find(magic, at, sizeof(magic))) != absl::string_view::npos; ++at) {
    if (at + kFrameMarkAt > block.size()) break;
    if (ReadLittleEndian<uint64_t>(block.data() + at + kOwnPositionAt) == position + at) return true;
  }
  return false;
}

}  // namespace

FrameScanner::FrameScanner(const JournalSegment* segment, const FrameCodec* codec, uint64_t from)
    : segment_(segment), codec_(codec), end_(from), group_(from) {}

absl::StatusOr<absl::string_view> FrameScanner::Window(uint64_t position, uint64_t bytes) {
  const bool inside = position >= window_position_ && position + bytes <= window_position_ + window_.size();
  if (!inside) {
    const uint64_t length = std::min(std::max(bytes, kFrameWindowBytes), segment_->end() - position);
    if (absl::Status status = segment_->file->ReadAt(position - segment_->position, length, &window_); !status.ok()) {
      return status;
    }
    window_position_ = position;
  }
  return absl::string_view(window_).substr(position - window_position_, bytes);
}

absl::StatusOr<std::optional<FrameScanner::Frame>> FrameScanner::FrameAt(uint64_t position) {
  if (position + FrameHeader::kBytes > segment_->end()) return std::nullopt;
  absl::StatusOr<absl::string_view> bytes = Window(position, FrameHeader::kBytes);
  if (!bytes.ok()) return bytes.status();
  const std::optional<std::string> head = CorrectMagicAndPosition(*bytes, position);
  if (!head.has_value()) return std::nullopt;
  const bool is_in_place = *head == *bytes;
  // Peek rejects a header whose field synced_through exceeds the frame's position. But that value may be due to one
  // damaged byte, which the code below can correct. So give Peek a copy of the header with that field set to zero. The
  // checksum is still verified against the original bytes.
  std::string unmarked = *head;
  unmarked.replace(kFrameMarkAt, sizeof(uint64_t), sizeof(uint64_t), '\0');
  const std::optional<FrameHeader> header = FrameCodec::Peek(unmarked, position);
  std::optional<std::string> corrected;
  if (header.has_value() && header->end() <= segment_->end()) {
    const uint64_t length = FrameHeader::kBytes + header->body_bytes;
    bytes = Window(position, length);
    if (!bytes.ok()) return bytes.status();
    if (bytes->size() == length && is_in_place) {
      if (codec_->IsValid(*header, *bytes)) return ToFrame(*bytes, position);
      corrected = CorrectFrame(*codec_, *header, *bytes);
    } else if (bytes->size() == length) {
      corrected = absl::StrCat(*head, bytes->substr(FrameHeader::kBytes));
      if (!codec_->IsValid(*header, *corrected)) return std::nullopt;
    }
  }
  if (!header.has_value() && is_in_place) {
    if (absl::Status status = CheckKind(*head, position); !status.ok()) return status;
  }
  if (!corrected.has_value() && is_in_place) {
    bytes = Window(position, segment_->end() - position);
    if (!bytes.ok()) return bytes.status();
    corrected = CorrectLengthOrKind(*codec_, position, *bytes);
  }
  if (!corrected.has_value()) return std::nullopt;
  corrected_ = *std::move(corrected);
  std::optional<Frame> frame = ToFrame(corrected_, position);
  if (!frame.has_value()) return std::nullopt;
  frame->is_corrected = true;
  frame->is_body_corrected = bytes->substr(0, FrameHeader::kBytes) == frame->bytes.substr(0, FrameHeader::kBytes);
  return frame;
}

absl::StatusOr<std::optional<FrameScanner::Frame>> FrameScanner::Next(uint64_t limit) {
  if (end_ >= limit) return std::nullopt;
  absl::StatusOr<std::optional<Frame>> frame = FrameAt(end_);
  if (!frame.ok()) return frame.status();
  if (frame->has_value() && (*frame)->header.group_offset == 0) group_ = end_;
  const uint64_t next_group = RoundUp(end_, kBlockBytes);
  if (!frame->has_value() && next_group != end_ && next_group < limit) {
    const absl::StatusOr<absl::string_view> padding = Window(end_, next_group - end_);
    if (!padding.ok()) return padding.status();
    const bool is_padding = padding->size() == next_group - end_ && IsZero(*padding);
    frame = FrameAt(next_group);
    if (!frame.ok()) return frame.status();
    // In the next group's first frame, synced_through says where the previous group ended. If that is beyond end_, the
    // frames after end_ were lost. If it is exactly end_, no frame was lost, even if the padding between the groups is
    // damaged.
    if (!frame->has_value()) return std::nullopt;
    const uint64_t mark = (*frame)->header.synced_through;
    if (mark > end_ || (!is_padding && mark != end_)) return std::nullopt;
    group_ = next_group;
  }
  if (!frame->has_value()) return std::nullopt;
  const FrameHeader& header = (*frame)->header;
  if (header.position - header.group_offset != group_) return std::nullopt;  // an earlier frame of the group is missing
  end_ = header.end();
  return frame;
}

absl::Status FrameScanner::CheckKind(absl::string_view head, uint64_t position) {
  const std::optional<FrameHeader> header = FrameCodec::PeekAnyKind(head, position);
  if (!header.has_value() || header->end() > segment_->end()) return absl::OkStatus();
  const uint64_t length = FrameHeader::kBytes + header->body_bytes;
  const absl::StatusOr<absl::string_view> bytes = Window(position, length);
  if (!bytes.ok() || bytes->size() != length || !codec_->IsValid(*header, *bytes)) return bytes.status();
  return UnknownFrameError(segment_->path, position - segment_->position);
}

absl::StatusOr<bool> FrameScanner::HasBrokenSuccessor() {
  if (end_ >= segment_->end()) return false;
  const uint64_t next_group = RoundUp(end_, kBlockBytes);
  const absl::StatusOr<absl::string_view> bytes = Window(end_, next_group - end_ + kZeroedBytesMax);
  if (!bytes.ok()) return bytes.status();
  const absl::string_view padding = bytes->substr(0, next_group - end_);
  if (!IsZero(padding)) return true;
  const absl::string_view group = bytes->substr(padding.size());
  if (group.size() < FrameHeader::kBytes) return false;
  // Unused space holds zeros in a new segment file, and old frames with earlier journal positions in a reused file.
  // Neither counts as a damaged frame.
  if (IsZero(group.substr(0, FrameHeader::kBytes))) return !IsZero(group);
  return ReadLittleEndian<uint64_t>(group.data() + kOwnPositionAt) == next_group ||
         ReadLittleEndian<uint64_t>(group.data() + kFrameMarkAt) == end_;
}

absl::StatusOr<FrameScanner::Rest> FrameScanner::ScanRest() {
  Rest rest;
  const absl::StatusOr<bool> is_broken = HasBrokenSuccessor();
  if (!is_broken.ok()) return is_broken.status();
  rest.has_remains = *is_broken;
  // A sync marker is written after each synced group, and the next group overwrites that marker. So a surviving marker
  // shows that no later group was synced.
  bool is_last_group = false;
  const uint64_t first = RoundUp(end_, kBlockBytes);
  for (uint64_t position = first; position + FrameHeader::kBytes <= segment_->end(); position += kBlockBytes) {
    const absl::StatusOr<std::optional<Frame>> frame = FrameAt(position);
    if (!frame.ok()) return frame.status();
    if (frame->has_value()) rest.mark = std::max(rest.mark, (*frame)->header.synced_through);
    const absl::StatusOr<absl::string_view> block = Window(position, kBlockBytes);
    if (!block.ok()) return block.status();
    if (block->empty()) break;  // the end of the file
    if (const std::optional<uint64_t> synced_end = codec_->ParseSyncMarker(*block, position)) {
      rest.synced_end = std::max(rest.synced_end, *synced_end);
      if (position == first) is_last_group = true;
    }
    if (!is_last_group && !rest.has_remains) rest.has_remains = HasFrameHeader(*block, position);
  }
  if (is_last_group) rest.has_remains = false;
  return rest;
}

}  // namespace quorate::journal
