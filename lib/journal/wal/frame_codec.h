// File: journal/wal/frame_codec.h
//
// The format of the journal's segments: a header block, then groups of frames (docs/internals/formats/journal.md). A
// frame carries its journal position, which is never reused, and its checksum covers the directory's id. Recovery can
// therefore reject two kinds of stray frame (F-D06): old frames in a reused segment file, and frames that the disk
// wrote to the wrong place.
//
// The functions keep no state and the types only hold data, so any thread may use them.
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

// A group is the set of frames that are written and synced together. Each group begins at a multiple of this size, so
// that a block with durable data is never written again.
inline constexpr uint64_t kBlockBytes = 4096;
inline constexpr uint64_t kFrameAlignment = 8;
inline constexpr uint32_t kFrameMagic = 0x32465251;  // "QRF2"
inline constexpr size_t kSyncMarkerBytes = 24;
inline constexpr uint64_t kFrameBodyBytesMax = 1u << 30;

constexpr uint64_t RoundUp(uint64_t value, uint64_t to) { return (value + to - 1) / to * to; }

struct SegmentHeader {
  uint64_t position = 0;  // journal position of the segment's first byte
  // Recovery ignores the frames between `cancels_from` and `position`, which lie in earlier segments. A crash left
  // those frames behind. An earlier recovery has already copied the intact ones into a new segment.
  uint64_t cancels_from = 0;
  // If set, the writer has kept at least one spare block in the file after the last group, unless the segment is full.
  // If that block is missing, recovery knows that the file was truncated. Release 0.2 doesn't write that extra block.
  bool has_trailing_block = false;
};
std::string EncodeSegmentHeader(DirectoryId directory, const SegmentHeader& header);
// Returns nullopt unless `block` is the header of a segment of this directory that begins at `position`.
std::optional<SegmentHeader> ParseSegmentHeader(absl::string_view block, DirectoryId directory, uint64_t position);

enum class FrameKind : uint32_t {
  kBatches = 1,           // record batches of one partition
  kChange = 2,            // a change to a partition, such as a truncation (change.h)
  kProducerSnapshot = 3,  // i64 offset, then the producer snapshot
  kWatermarks = 4,        // high watermarks of any partitions; an empty list only records synced_through
  kExtent = 5,            // batches that were written directly to a segment (extent.h)
};

struct FrameHeader {
  static constexpr size_t kBytes = 64;
  uint32_t body_bytes = 0;
  uint64_t position = 0;
  uint64_t synced_through = 0;  // the journal was durable below this position when the frame was written
  PartitionKey key;
  FrameKind kind = FrameKind::kWatermarks;
  Offset high_watermark;
  uint32_t group_offset = 0;  // distance from the group's first byte; reveals a missing frame

  [[nodiscard]] uint64_t end() const { return RoundUp(position + kBytes + body_bytes, kFrameAlignment); }
};

class FrameCodec {
 public:
  explicit FrameCodec(DirectoryId directory);
  // Writes FrameHeader::kBytes bytes. `covered` lists the parts of the body that have no checksum of their own.
  void Encode(const FrameHeader& header, absl::Span<const absl::string_view> covered, char* out) const;
  // Returns the frame header at the start of `bytes`, if it was written for `position`. The checksum isn't verified,
  // because that needs the body.
  [[nodiscard]] static std::optional<FrameHeader> Peek(absl::string_view bytes, uint64_t position);
  // Works like Peek, but also accepts a frame of an unknown kind. To make IsValid compute the checksum over the whole
  // body, PeekAnyKind always sets the returned header's kind to kChange.
  [[nodiscard]] static std::optional<FrameHeader> PeekAnyKind(absl::string_view bytes, uint64_t position);
  // Whether the checksum is right. `frame` has header and body.
  [[nodiscard]] bool IsValid(const FrameHeader& header, absl::string_view frame) const {
    return Syndrome(header, frame) == 0;
  }
  // The stored checksum XOR the computed one.
  [[nodiscard]] uint32_t Syndrome(const FrameHeader& header, absl::string_view frame) const;

  // Writes a sync marker of kSyncMarkerBytes bytes, which records that a group is durable. Once the group's sync has
  // returned, the marker is written after the group's end. The next group overwrites the marker. The marker itself is
  // never synced, so it survives a killed process, but usually not a power loss.
  void EncodeSyncMarker(uint64_t position, uint64_t durable_end, char* out) const;
  // Returns the `durable_end` of the sync marker at the start of `bytes`, if that marker was written for `position`.
  [[nodiscard]] std::optional<uint64_t> ParseSyncMarker(absl::string_view bytes, uint64_t position) const;

 private:
  uint32_t seed_;  // CRC of the directory id
};

// Appends the first 21 bytes of each batch to `heads`. These are the bytes that the batch's own CRC doesn't cover.
// Stops at an incomplete batch.
void AddBatchHeads(absl::string_view batches, std::vector<absl::string_view>* heads);

// The functions below correct one damaged byte. A frame's checksum covers its header and the first 21 bytes of each
// batch. So if the checksum is wrong, the header may be damaged, and may name the wrong partition.

// Returns the header at the start of `bytes`, with its magic and position corrected. Returns nullopt if more than one
// byte of these two fields is wrong. The caller must still verify the checksum, because the bytes may be an old frame
// in a reused segment file.
std::optional<std::string> CorrectMagicAndPosition(absl::string_view bytes, uint64_t position);

// Returns the frame as it was written, if exactly one damaged byte explains its wrong checksum. That byte may be in the
// frame's header or in a batch's leading bytes. In a frame without batches, one flipped bit in the body is corrected
// too, if the body is short. `frame` has header and body.
std::optional<std::string> CorrectFrame(const FrameCodec& codec, const FrameHeader& header, absl::string_view frame);

// Returns the frame as it was written, if one byte of its length or its kind is damaged. `rest` begins with the frame.
std::optional<std::string> CorrectLengthOrKind(const FrameCodec& codec, uint64_t position, absl::string_view rest);

// Whether `frame` is intact except for one byte of its header. The frame must be of kind kBatches.
bool IsOnlyHeaderDamaged(const FrameCodec& codec, uint64_t position, absl::string_view frame);

// Parses the segment header in a block that may have one damaged byte.
std::optional<SegmentHeader> CorrectSegmentHeader(absl::string_view block, DirectoryId directory, uint64_t position);

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_WAL_FRAME_CODEC_H_
