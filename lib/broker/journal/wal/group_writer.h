// File: broker/journal/wal/group_writer.h
//
// Writes the journal with group commit. The journal is the write-ahead log that all partitions share, and its entries
// are called frames. The frames added since the last Write() form one group. A group needs only one gathered write and
// one sync, however many partitions it covers. The batches are written straight from their buffers, without a copy. The
// group is applied to the catalog (the manifest of all partitions) only after the sync has returned.
//
// The batches of a busy partition bypass the journal: the DirectWriter writes them to that partition's own segments.
// The group then gets only an extent frame, which says where those batches are.
//
// Only one group is in flight at a time, so a crash can tear only the last group. With FlushMode::kNone, a crash
// can tear any of the groups that were written since the last sync.
//
// Only one thread at a time may use this class, but any thread may call durable_end().
#ifndef QUORATE_BROKER_JOURNAL_WAL_GROUP_WRITER_H_
#define QUORATE_BROKER_JOURNAL_WAL_GROUP_WRITER_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "broker/journal/catalog/catalog.h"
#include "broker/journal/catalog/change.h"
#include "broker/journal/catalog/extent.h"
#include "broker/journal/journal.h"
#include "broker/journal/segments/direct_writer.h"
#include "broker/journal/wal/frame_codec.h"
#include "broker/journal/wal/journal_segments.h"
#include "broker/journal/wal/recovery.h"

namespace quorate::journal {

class GroupWriter {
 public:
  // `segments`, `catalog` and `direct` must outlive this object.
  GroupWriter(const JournalOptions& options, JournalSegments* segments, SharedCatalog* catalog, DirectWriter* direct,
              const RecoveredJournal& state);

  // `batches` isn't copied, and must stay valid until Write has returned.
  void AddBatches(const PartitionKey& key, Offset high_watermark, const std::vector<BufferSlice>* batches,
                  BatchesSummary summary);
  void AddChange(const PartitionKey& key, Change change);
  void AddSnapshot(const PartitionKey& key, Offset offset, const std::string& snapshot);
  void AddWatermarks(std::vector<Watermark> watermarks);  // adds a frame even if the list is empty

  [[nodiscard]] bool empty() const { return frames_.empty(); }
  [[nodiscard]] uint64_t bytes() const { return bytes_; }
  // Whether a frame of this partition was added, but isn't applied to the catalog yet.
  [[nodiscard]] bool Concerns(const PartitionKey& key) const;
  // Like Concerns, but ignores producer snapshots.
  [[nodiscard]] bool ChangesLogOf(const PartitionKey& key) const;
  [[nodiscard]] bool IsRemoving(const PartitionKey& key) const;  // whether a removal is added but not yet written
  // Returns true if an extent frame was written but not yet flushed. Also returns true if any added batches may go to
  // the DirectWriter, and so produce an extent frame.
  [[nodiscard]] bool MayHaveExtents() const { return adds_extents_ || has_unflushed_extents_; }

  // Writes the added frames, without making them durable. Fails with kDiskFull if there is no space, and can then be
  // called again.
  absl::Status Write();
  // Makes everything written durable, and applies it to the catalog.
  absl::Status Flush();
  // Fails if the journal's active segment file was removed, because recovery wouldn't find the frames in that file.
  [[nodiscard]] absl::Status CheckSegmentExists() const;
  [[nodiscard]] uint64_t unflushed_bytes() const { return unflushed_bytes_; }
  [[nodiscard]] uint64_t durable_end() const { return durable_end_.load(std::memory_order_relaxed); }

 private:
  struct SnapshotEffect {
    Offset offset;
    uint32_t bytes = 0;
  };
  struct Frame {
    FrameHeader header;
    std::variant<BatchesSummary, Change, SnapshotEffect, std::vector<Watermark>, Extent> effect;
    const std::vector<BufferSlice>* batches = nullptr;
    std::string body;  // empty for a frame of batches
  };

  void Add(Frame frame, uint64_t body_bytes);
  absl::Status WriteDirectly();
  absl::Status BeginSegment();
  absl::Status ResumeLastSegment(absl::Status full);  // returns the error `full` if it can't resume
  uint64_t Encode(uint64_t position);                 // returns where the last frame ends
  absl::Status WriteSlices(uint64_t from);
  void WriteSyncMarker();
  static void Apply(Catalog* catalog, const Frame& frame);

  const DirectoryId directory_;
  const FrameCodec codec_;
  FileSystem* const files_;
  const std::string path_;
  Clock* const clock_;
  LatencyHistogram* const flush_duration_;
  JournalSegments* const segments_;
  SharedCatalog* const catalog_;
  DirectWriter* const direct_;

  const bool may_resume_;  // on a full disk, the first write may append to the last segment that recovery found
  std::optional<JournalSegment> active_;
  uint64_t position_;     // where the next group begins; without active_, where the first new segment begins
  uint64_t written_end_;  // end of the last written frame
  std::atomic<uint64_t> durable_end_;
  uint64_t unflushed_bytes_ = 0;  // includes the batches that extent frames point to
  uint64_t group_ = 0;            // where the last group begins
  bool has_unflushed_extents_ = false;

  std::vector<Frame> frames_;  // added but not yet written
  uint64_t bytes_ = 0;         // size of frames_
  size_t offered_ = 0;         // how many of frames_ the DirectWriter has seen
  bool adds_extents_ = false;  // one of frames_ is an extent, or may become one
  std::deque<Frame> written_;  // written but not yet flushed

  std::string segment_header_;  // the active segment's header, until it is written

  // Buffers of the current write; kept to reuse their memory.
  std::vector<std::array<char, FrameHeader::kBytes>> headers_;
  std::vector<absl::string_view> slices_;
  std::vector<absl::string_view> covered_;
  std::vector<DirectWriter::Append> appends_;
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_WAL_GROUP_WRITER_H_
