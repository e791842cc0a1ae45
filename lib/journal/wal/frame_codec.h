// File: journal/wal/frame_codec.h
//
// The format of the journal's segments: a header block, then groups of frames (docs/internals/formats/journal.md). A
// frame carries its position in the endless journal and is bound to its directory. So a frame that is left from an
// earlier use of the segment, or that the disk misplaced, is invalid (F-D06).
//
// Pure functions and plain values; any thread.
#ifndef QUORATE_JOURNAL_WAL_FRAME_CODEC_H_
#define QUORATE_JOURNAL_WAL_FRAME_CODEC_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "journal/journal.h"
#include "quorate/types.h"

namespace quorate::journal {

// Groups begin at multiples of this: a block that holds something durable is never written again.
inline constexpr uint64_t kBlockBytes = 4096;
inline constexpr uint64_t kFrameAlignment = 8;
inline constexpr uint32_t kFrameMagic = 0x32465251;  // "QRF2"
inline constexpr size_t kSyncMarkerBytes = 24;
inline constexpr uint64_t kFrameBodyBytesMax = 1u << 30;

constexpr uint64_t RoundUp(uint64_t value, uint64_t to) { return (value + to - 1) / to * to; }

struct SegmentHeader {
  uint64_t position = 0;  // of the segment's first byte
  // Frames from here up to this segment are void: a crash left them, and those worth keeping were copied.
  uint64_t cancels_from = 0;
  // At least one block follows each group, unless the segment is full. Release 0.2 doesn't ensure that.
  bool has_trailing_block = false;
};
std::string EncodeSegmentHeader(DirectoryId directory, const SegmentHeader& header);
// nullopt: not the header of a segment of this directory that begins at `position`.
std::optional<SegmentHeader> ParseSegmentHeader(absl::string_view block, DirectoryId directory, uint64_t position);

enum class FrameKind : uint32_t {
  kBatches = 1,           // record batches of one partition
  kChange = 2,            // change.h
  kProducerSnapshot = 3,  // i64 offset, then the producer snapshot
  kWatermarks = 4,        // of any number of partitions; with none it only records how far the journal is durable
  kExtent = 5,            // extent.h
};

struct FrameHeader {
  static constexpr size_t kBytes = 64;
  uint32_t body_bytes = 0;
  uint64_t position = 0;
  uint64_t synced_through = 0;  // everything below was durable when this was written
  PartitionKey key;
  FrameKind kind = FrameKind::kWatermarks;
  Offset high_watermark;
  uint32_t group_offset = 0;  // from the first byte of the group, so that a missing frame is detected

  [[nodiscard]] uint64_t end() const { return RoundUp(position + kBytes + body_bytes, kFrameAlignment); }
};

class FrameCodec {
 public:
  explicit FrameCodec(DirectoryId directory);
  // Writes FrameHeader::kBytes bytes. `covered`: the parts of the body that have no checksum of their own.
  void Encode(const FrameHeader& header, absl::Span<const absl::string_view> covered, char* out) const;
  // The header at the start of `bytes`, if there is one that was written for `position`. Its checksum isn't verified,
  // because that needs the body.
  [[nodiscard]] static std::optional<FrameHeader> Peek(absl::string_view bytes, uint64_t position);
  // As Peek, for a frame whose kind may be unknown. It counts as a change, whose checksum covers the whole body.
  [[nodiscard]] static std::optional<FrameHeader> PeekAnyKind(absl::string_view bytes, uint64_t position);
  // Whether the checksum is right. `frame` has header and body.
  [[nodiscard]] bool IsValid(const FrameHeader& header, absl::string_view frame) const {
    return Syndrome(header, frame) == 0;
  }
  // The stored checksum XOR the computed one.
  [[nodiscard]] uint32_t Syndrome(const FrameHeader& header, absl::string_view frame) const;

  // A sync marker follows a group once its sync has returned, until the next group overwrites it. It is never synced
  // itself: it survives a kill, and usually no power loss. Writes kSyncMarkerBytes bytes.
  void EncodeSyncMarker(uint64_t position, uint64_t durable_end, char* out) const;
  // The `durable_end` of the marker at the start of `bytes`, if there is one that was written for `position`.
  [[nodiscard]] std::optional<uint64_t> ParseSyncMarker(absl::string_view bytes, uint64_t position) const;

 private:
  uint32_t seed_;  // CRC of the directory id
};

// Adds the leading bytes of each batch, which its own CRC doesn't cover. Fewer if the batches aren't whole.
void AddBatchHeads(absl::string_view batches, std::vector<absl::string_view>* heads);

// A frame's checksum covers its header and the first 21 bytes of each batch. A mismatch alone doesn't show whether the
// header can be trusted, and so which partition is affected. The functions below find the damaged byte.

// Returns the header at the start of `bytes` with the right magic and position, if at most one of their bytes is wrong.
// Only the checksum can distinguish it from a frame of the segment's earlier use.
std::optional<std::string> CorrectMagicAndPosition(absl::string_view bytes, uint64_t position);

// The frame as it was written, if one damaged byte is the only explanation of its wrong checksum. The byte is in the
// header or in the head of a batch; in a short body of another kind it is one bit. `frame` has header and body.
std::optional<std::string> CorrectFrame(const FrameCodec& codec, const FrameHeader& header, absl::string_view frame);

// The frame as it was written, if one byte of its length or its kind is damaged. `rest` begins with the frame.
std::optional<std::string> CorrectLengthOrKind(const FrameCodec& codec, uint64_t position, absl::string_view rest);

// Whether one damaged byte in the header is all that is wrong with the checksum of `frame`, which has batches.
bool IsOnlyHeaderDamaged(const FrameCodec& codec, uint64_t position, absl::string_view frame);

// As ParseSegmentHeader, for a block that may have one damaged byte.
std::optional<SegmentHeader> CorrectSegmentHeader(absl::string_view block, DirectoryId directory, uint64_t position);

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_WAL_FRAME_CODEC_H_
