// File: broker/journal/segments/segment_scanner.h
//
// Reads a partition's segment batch by batch, verifies each batch, and finds the next intact batch after damage.
//
// A batch's CRC doesn't cover its offset, length and leader epoch. So the scanner checks that offsets are in order and
// that epochs match the partition's known epochs. Offsets needn't be consecutive, because compaction leaves gaps. A
// corrupt base offset goes unnoticed if it only shifts the batch within such a gap.
//
// Calls block, and only one thread at a time may make them.
#ifndef QUORATE_BROKER_JOURNAL_SEGMENTS_SEGMENT_SCANNER_H_
#define QUORATE_BROKER_JOURNAL_SEGMENTS_SEGMENT_SCANNER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "broker/batches/record_batch.h"
#include "broker/journal/journal.h"
#include "broker/journal/segments/log_segment.h"
#include "quorate/file_system.h"

namespace quorate {
template <typename Buffer>
class BufferPool;
}  // namespace quorate

namespace quorate::journal {

class BadBlocks;

// The facts that the catalog (the manifest of all segments) records about one segment.
struct SegmentBounds {
  LogSegment segment;
  Offset end;                      // the segment's batches all end at or below this offset
  Offset log_start;                // the leader epochs of batches below this offset aren't known
  std::vector<EpochStart> epochs;  // the start offset of each leader epoch; empty if unknown
};

// Whether the batch has the leader epoch that the catalog knows for its offset.
[[nodiscard]] bool HasRightEpoch(const SegmentBounds& bounds, const wire::BatchHeader& header);

class SegmentScanner {
 public:
  // An intact batch, or a damaged stretch of the file.
  struct Item {
    uint64_t position = 0;
    OffsetRange offsets;               // begins where the previous item ended
    std::optional<wire::Batch> batch;  // points into the read buffer; hold window() to keep the batch valid
    absl::string_view problem;         // describes the damage if there is no batch
  };

  // `bad_blocks` and the files must outlive this object; `index` may be null. Each read fetches `read_ahead` bytes.
  SegmentScanner(BadBlocks* bad_blocks, std::string path, File* log, File* index, SegmentBounds bounds,
                 uint64_t read_ahead)
      : bad_blocks_(bad_blocks),
        path_(std::move(path)),
        log_(log),
        index_(index),
        bounds_(std::move(bounds)),
        read_ahead_(read_ahead),
        begin_(bounds_.segment.base) {}

  // Makes the scanner read into buffers from `pool`. The pool must outlive the scanner.
  void UsePool(BufferPool<std::string>* pool) { pool_ = pool; }

  // Uses the index to move close to `offset`. An index entry is only a hint, so Seek checks it against the batch.
  absl::Status Seek(Offset offset);
  // Moves to `position`, where an earlier scan found the end of an intact batch.
  void Resume(uint64_t position, Offset next_offset);

  // The next item that ends above `from`; nullopt at the end of the segment.
  absl::StatusOr<std::optional<Item>> Next(Offset from);
  // Returns the next batch's size according to its header, or nullopt if verifying that batch needs another read.
  [[nodiscard]] std::optional<uint64_t> BufferedBatchBytes() const;
  [[nodiscard]] const std::shared_ptr<const std::string>& window() const { return window_; }
  [[nodiscard]] uint64_t position() const { return position_; }
  [[nodiscard]] const SegmentBounds& bounds() const { return bounds_; }

 private:
  using MaybeHeader = std::optional<wire::BatchHeader>;

  // Returns `length` bytes, or fewer if the file ends first.
  absl::StatusOr<absl::string_view> BytesAt(uint64_t position, uint64_t length, uint64_t read_ahead);
  // Returns nullopt if no batch can begin at `position`.
  absl::StatusOr<MaybeHeader> HeaderAt(uint64_t position, uint64_t read_ahead);
  [[nodiscard]] MaybeHeader ParseHeader(absl::string_view bytes, uint64_t position) const;
  absl::Status SkipContiguous(Offset from);
  // Returns the batch at `position`, or describes what is wrong with it. All earlier batches end at or below `begin`.
  absl::StatusOr<Item> Verify(uint64_t position, Offset begin);

  absl::Status SkipDamage();
  // Moves to `position` if an intact batch is there and its base offset can be trusted. The base offset is trusted in
  // three cases: it is at least `trusted_from`, it matches an index entry, or the next batch continues its offsets
  // without a gap.
  absl::StatusOr<bool> TryResume(uint64_t position, std::optional<Offset> trusted_from);
  // Follows the batch lengths from `position`. Returns the first position without a valid header, or nullopt if the
  // chain of headers is unbroken.
  absl::StatusOr<std::optional<uint64_t>> FindChainBreak(uint64_t position);
  [[nodiscard]] bool IsIndexed(uint64_t position, const wire::BatchHeader& header) const;

  BadBlocks* const bad_blocks_;
  const std::string path_;  // path of log_
  File* const log_;
  File* const index_;
  const SegmentBounds bounds_;
  const uint64_t read_ahead_;
  BufferPool<std::string>* pool_ = nullptr;
  uint64_t position_ = 0;  // file position of the next item
  Offset begin_;           // end offset of the previous item
  std::shared_ptr<const std::string> window_;
  uint64_t window_position_ = 0;
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_SEGMENTS_SEGMENT_SCANNER_H_
