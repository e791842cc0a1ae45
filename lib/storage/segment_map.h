// File: storage/segment_map.h
//
// A damaged segment, taken apart into intact batches and gaps. A frame header's checksum covers its position, so the
// frames behind a gap can be found again whatever has happened to a length.
//
// Every repair changes the map, and writes it as a new file that replaces the old one. So a crash leaves one of
// the two, a bad sector isn't used again, and a backup that is a hard link stays as it is.
#ifndef QUORATE_STORAGE_SEGMENT_MAP_H_
#define QUORATE_STORAGE_SEGMENT_MAP_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "quorate/batch.h"
#include "quorate/log_repair.h"
#include "storage/log_recovery.h"
#include "storage/segment.h"
#include "storage/segment_format.h"

namespace quorate::storage {

// An intact batch or a gap.
struct SegmentPiece {
  Offset begin = {};
  Offset end = {};
  uint64_t position = 0;  // in the file that was read
  std::optional<FrameHeader> header = {};
  std::optional<Batch> batch = {};  // of a gap: a reconstruction (LogGap::legible)
  bool intact = false;
  bool may_be_torn = false;
  Bytes remains = {};  // a gap's bytes

  [[nodiscard]] std::optional<ChainEnd> ChainAfter() const;
};

struct SegmentMap {
  // `end` is where the segment is known to end. Without it, the map leaves out a torn write at or above `durable`, or
  // above a frame's mark. Fails if the file is another directory's, or its intact frames contradict each other.
  // `contents` are unmasked.
  static absl::StatusOr<SegmentMap> Of(const LogPlace& place, Offset base, const Bytes& contents, bool was_masked,
                                       std::optional<Offset> end, Offset durable);

  // If there is damage below `log_start`, or `start` is unknown, the segment begins at `log_start` from now on.
  absl::Status DropDamageBelow(LogPosition log_start);
  // Puts the copies that fit into gaps. `next` is the start of the next segment. Returns true if any copy fitted.
  bool Fill(const std::vector<Batch>& copies, const std::optional<ChainEnd>& next);
  // Writes the file, and removes the old one if the base has moved. `start` must be known.
  [[nodiscard]] absl::StatusOr<std::unique_ptr<Segment>> Write(const LogPlace& place, uint64_t capacity) const;
  // Tells `segment` where its batches and gaps lie.
  void Index(Segment* segment) const;
  [[nodiscard]] LogGap GapAt(size_t index) const;
  [[nodiscard]] Offset end() const { return pieces.empty() ? base : pieces.back().end; }

  std::string path = {};  // of the file that was read
  Offset base = {};
  std::optional<ChainEnd> start = {};  // nullopt: the header is damaged
  std::vector<SegmentPiece> pieces = {};
  bool changed = false;  // Write would repair something
};

// Whether two values for the CRC of one batch differ. A frame or header after a reset of the log has 0 instead.
inline bool CrcsDiffer(uint32_t a, uint32_t b) { return a != 0 && b != 0 && a != b; }

}  // namespace quorate::storage

#endif  // QUORATE_STORAGE_SEGMENT_MAP_H_
