// File: broker/journal/wal/frame_codec.h
//
// Defines the on-disk format of the journal (docs/internals/formats/journal.md). The journal is the write-ahead log
// that all partitions of a data directory share. This file uses these terms:
// - A position is a byte's address in the journal. Positions are never reused.
// - A segment is one file of the journal. It begins with a header block. Segment files are reused.
// - A frame is one journal entry. It has a header and a body.
// - A group is a set of frames that are written and synced together.
// - A sync marker follows a group, and records that the group is durable.
// - A batch's head is its first 21 bytes. The batch's own CRC doesn't cover the head, so the frame's checksum does.
//
// Each frame stores its position, and its checksum covers the directory's id. Recovery can therefore reject two kinds
// of stray frame (F-D06): old frames in a reused segment file, and frames that the disk wrote to the wrong place.
//
// The functions keep no state and the types only hold data, so any thread may use them.
#ifndef QUORATE_BROKER_JOURNAL_WAL_FRAME_CODEC_H_
#define QUORATE_BROKER_JOURNAL_WAL_FRAME_CODEC_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "broker/journal/journal.h"
#include "quorate/types.h"

namespace quorate::journal {

// Each group begins at a multiple of this size, so that a block with durable data is never written again.
inline constexpr uint64_t kBlockBytes = 4096;
inline constexpr uint64_t kFrameAlignment = 8;
inline constexpr uint32_t kFrameMagic = 0x32465251;  // "QRF2"
inline constexpr size_t kSyncMarkerBytes = 24;
inline constexpr uint64_t kFrameBodyBytesMax = 1u << 30;

constexpr uint64_t RoundUp(uint64_t value, uint64_t to) { return (value + to - 1) / to * to; }

struct SegmentHeader {
  uint64_t position = 0;  // journal position of the segment's first byte
  // The position at which the valid frames of the earlier segments end. A crash or a failed write may have left further
  // frames between there and the start of this segment. This field cancels those frames, so recovery ignores them. The
  // usable frames aren't lost: the first recovery after a crash copies them into the new segment that it creates.
  uint64_t cancels_from = 0;
  // If true, the writer keeps at least one spare block after the last group, unless the segment is full. A missing
  // spare block then tells recovery that the file was truncated. Release 0.2 doesn't write the spare block.
  bool has_trailing_block = false;
};
std::string EncodeSegmentHeader(DirectoryId directory, const SegmentHeader& header);
// Parses the segment header in `block`. Returns nullopt if the header is invalid, or if it doesn't match `directory`
// and `position`.
std::optional<SegmentHeader> ParseSegmentHeader(absl::string_view block, DirectoryId directory, uint64_t position);

enum class FrameKind : uint32_t {
  kBatches = 1,           // record batches of one partition
  kChange = 2,            // a change to a partition, such as a truncation (change.h)
  kProducerSnapshot = 3,  // i64 offset, then the producer snapshot
  kWatermarks = 4,        // high watermarks of any partitions; an empty list only records synced_through
  kExtent = 5,            // batches that were written directly to a partition's own file (extent.h)
};

struct FrameHeader {
  static constexpr size_t kBytes = 64;
  uint32_t body_bytes = 0;
  uint64_t position = 0;
  uint64_t synced_through = 0;  // the journal was durable below this position when the frame was written
  PartitionKey key;
  FrameKind kind = FrameKind::kWatermarks;
  Offset high_watermark;
  uint32_t group_offset = 0;  // distance from the group's first byte; tells recovery where the group began

  [[nodiscard]] uint64_t end() const { return RoundUp(position + kBytes + body_bytes, kFrameAlignment); }
};

// The offsets of a frame header's fields.
inline constexpr size_t kFrameLengthAt = 4;
inline constexpr size_t kFramePositionAt = 8;
inline constexpr size_t kFrameKindAt = 44;
inline constexpr size_t kFrameChecksumAt = FrameHeader::kBytes - sizeof(uint32_t);

class FrameCodec {
 public:
  explicit FrameCodec(DirectoryId directory);
  // Writes the header to `out`, which must have FrameHeader::kBytes bytes. `covered` lists the parts of the body that
  // the frame's checksum covers: the batch heads for kBatches, and the whole body for any other kind.
  void Encode(const FrameHeader& header, absl::Span<const absl::string_view> covered, char* out) const;
  // Returns the frame header at the start of `bytes`, if that header was written for `position`. Peek doesn't verify
  // the checksum, because the checksum depends on the body.
  [[nodiscard]] static std::optional<FrameHeader> Peek(absl::string_view bytes, uint64_t position);
  // Works like Peek, but also accepts a frame of an unknown kind. The returned header always has the kind kChange, so
  // that IsValid computes the checksum over the whole body.
  [[nodiscard]] static std::optional<FrameHeader> PeekAnyKind(absl::string_view bytes, uint64_t position);
  // Whether the checksum is right. `frame` must contain both the header and the body.
  [[nodiscard]] bool IsValid(const FrameHeader& header, absl::string_view frame) const {
    return Syndrome(header, frame) == 0;
  }
  // Returns the XOR of the stored checksum and the computed checksum.
  [[nodiscard]] uint32_t Syndrome(const FrameHeader& header, absl::string_view frame) const;

  // Writes a sync marker of kSyncMarkerBytes bytes to `out`. The journal puts the marker after a group once the group's
  // sync has returned. The next group overwrites the marker. The marker itself is never synced. It therefore survives a
  // killed process, but usually not a power loss.
  void EncodeSyncMarker(uint64_t position, uint64_t durable_end, char* out) const;
  // Returns the `durable_end` of the sync marker at the start of `bytes`, if that marker was written for `position`.
  [[nodiscard]] std::optional<uint64_t> ParseSyncMarker(absl::string_view bytes, uint64_t position) const;

 private:
  uint32_t seed_;  // CRC of the directory id
};

// Appends the head of each batch to `heads`. Stops at an incomplete batch.
void AddBatchHeads(absl::string_view batches, std::vector<absl::string_view>* heads);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_WAL_FRAME_CODEC_H_
