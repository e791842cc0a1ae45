// One segment in use: its file, what is in it, and where.
//
// The index is sparse, one entry per kIndexBytes of frames, in memory only: it is rebuilt by the scan that recovery
// does anyway, and an index file would be one more thing that can be wrong. Every read verifies what it passes
// over: frame sum, batch sum, offsets (rule R-09), so that damaged bytes are never sent to anyone (F-D02).
//
// One thread at a time.
#ifndef QUORATE_STORAGE_SEGMENT_H_
#define QUORATE_STORAGE_SEGMENT_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "quorate/batch.h"
#include "quorate/environment.h"
#include "quorate/file_system.h"
#include "quorate/log_sink.h"
#include "quorate/types.h"
#include "storage/segment_file.h"
#include "storage/segment_format.h"

namespace quorate::storage {

class Segment {
 public:
  static constexpr uint64_t kIndexBytes = 16u << 10;

  // `capacity` is how much of the file has its blocks. The file stays open until Seal.
  Segment(std::shared_ptr<OpenSegments> open_segments, std::string path, std::unique_ptr<File> file,
          const SegmentHeader& header, uint64_t capacity);

  [[nodiscard]] const std::string& path() const { return file_->path(); }
  [[nodiscard]] Offset base() const { return start_.position.end; }
  [[nodiscard]] const ChainEnd& start() const { return start_; }
  [[nodiscard]] Offset end() const { return end_; }
  [[nodiscard]] uint64_t end_position() const { return end_position_; }
  [[nodiscard]] uint64_t capacity() const { return capacity_; }
  [[nodiscard]] const FrameCodec& codec() const { return codec_; }
  // For reads on any thread, also after the segment is trimmed.
  [[nodiscard]] const std::shared_ptr<const SegmentFile>& file() const { return file_; }
  [[nodiscard]] bool empty() const { return end_ == base(); }
  // Whether a frame of this many bytes may go here. An empty segment takes any, so that a batch larger than a
  // segment has a place.
  [[nodiscard]] bool HasRoomFor(uint64_t frame_bytes) const {
    return empty() || end_position_ + frame_bytes <= capacity_;
  }

  // Time to think of the next segment.
  [[nodiscard]] bool IsHalfFull() const { return end_position_ > capacity_ / 2; }

  // Notes a frame that is being written (or was found) at the end.
  void Add(const Batch& batch);
  // Notes damaged bytes at the end, which held the offsets up to `end`. Reads of later offsets don't pass over them.
  void AddGap(uint64_t bytes, Offset end);
  void ForgetFrames();
  absl::Status ReadHead(uint64_t bytes, std::string* out) const { return file_->ReadAt(0, bytes, out); }
  absl::Status Write(uint64_t position, absl::Span<const absl::string_view> pieces);
  absl::Status Sync() { return writable_->Sync(); }
  // Lets the file close. All of it is synced, and nothing is written any more before a CutAt.
  void Seal();

  // Appends whole batches from `from` on to `out`, while `out` is empty or their sum stays within
  // `*bytes_left`, which is lowered. kInvalidArgument when `from` is inside a batch.
  absl::Status Read(Offset from, size_t* bytes_left, std::vector<Batch>* out) const;

  // The chain as it ends at `end`, a batch boundary within this segment, and the position of the byte after it.
  struct Boundary {
    ChainEnd chain;
    uint64_t position = 0;
  };
  absl::StatusOr<Boundary> FindBoundary(Offset end) const;
  // Zeroes everything behind the boundary and syncs.
  absl::Status CutAt(const Boundary& boundary);

 private:
  struct IndexEntry {
    Offset offset;
    uint64_t position;
  };
  // Visits frames from `position` on, reading `chunk_bytes` at a time, until `visit` returns false.
  absl::Status Walk(uint64_t position, uint64_t chunk_bytes,
                    absl::FunctionRef<bool(const Batch&, uint64_t)> visit) const;
  // The last indexed position at or before `offset`.
  [[nodiscard]] uint64_t Locate(Offset offset) const;
  [[nodiscard]] absl::Status Damaged(uint64_t position, const absl::Status& why) const;

  std::shared_ptr<File> writable_;  // null while the segment is sealed
  const std::shared_ptr<const SegmentFile> file_;
  const FrameCodec codec_;
  const ChainEnd start_;
  uint64_t capacity_;
  Offset end_;
  uint64_t end_position_ = SegmentHeader::kBytes;
  std::vector<IndexEntry> index_;
  std::vector<char> masked_;  // of the write under way; kept for its memory until Seal
};

// ---- Segment files --------------------------------------------------------------------------------------------------
//
// Makes segment files: R-01 in one place.
//
// A segment comes into being under a temporary name: zero-filled, then its header, then fsync, then the rename
// to its own name, then the sync of the directory; only then is it used. So a file with a segment's name always has
// a whole header, and a half-made one is recognised by its name.
//
// Zero-filling a segment takes longer than anybody wants to wait for a commit, so SegmentPreparer does it ahead of
// use, on another thread, in a file of its own: zeros that are written behind the data in the same file
// would be flushed by the next commit's fdatasync, with the journal. It goes in small steps, each synced, because
// a large heap of dirty zeros would stand before the log in the disk's queue; and it starts when the first segment in
// use is half full, because many a metadata log never gets there, and at once in those after it. If a masked
// segment was trimmed lately, its file takes the place of the zeros (segment_mask.h).

// A segment that can't wait for its zeros gets this much of them, ahead of what it already holds.
inline constexpr uint64_t kQuickCapacityBytes = 4u << 20;

// Makes the segment of `header` in `directory` and returns its open file. `frames` go behind the header; the file
// is zero up to `capacity`. `prepared`, if any, is an open file from SegmentPreparer, which is synced already and
// needn't be zero; else the file is made anew. Durable when it returns.
absl::StatusOr<std::unique_ptr<File>> MakeSegmentFile(FileSystem* files, const std::string& directory,
                                                      const SegmentHeader& header, absl::string_view frames,
                                                      uint64_t capacity, std::unique_ptr<File> prepared);

struct PreparedSegment {
  std::unique_ptr<File> file = nullptr;  // named kPreparedSegmentName
  Offset former_base = kNoOffset;        // of the segment that it still holds; kNoOffset: it is zero-filled
};

// Keeps one file ready. Start and Take come from one thread.
class SegmentPreparer {
 public:
  // Gives a trimmed segment's file that name, and returns its base offset. nullopt: there is none.
  using TakeSpare = absl::AnyInvocable<std::optional<Offset>(const std::string& path)>;

  // Outlives the tasks of `executor`.
  SegmentPreparer(FileSystem* files, std::string directory, uint64_t bytes, Executor* executor,
                  std::shared_ptr<LogSink> log_sink, TakeSpare take_spare);
  SegmentPreparer(const SegmentPreparer&) = delete;
  SegmentPreparer& operator=(const SegmentPreparer&) = delete;

  // Begins to prepare a file, unless one is ready or under way. Cheap to call often.
  void Start();
  // The log has synced so many bytes at once. Their average decides whether the next file is worth its zeros.
  void NoteSync(uint64_t bytes);
  // The prepared file, or null when there is none yet (or it failed: then a Start tries again). Its name
  // must be free (renamed) before the next Start.
  PreparedSegment Take();
  // The work under way, if any, ends soon.
  void Stop() { stopping_ = true; }

 private:
  void Prepare();
  absl::StatusOr<std::unique_ptr<File>> MakeFile();
  absl::StatusOr<std::unique_ptr<File>> ReuseFile();
  bool Allocate(File* file);

  FileSystem* const files_;
  const std::string directory_;
  const uint64_t bytes_;
  const std::shared_ptr<LogSink> log_sink_;
  Executor* const executor_;
  TakeSpare take_spare_;
  std::atomic<bool> stopping_{false};
  std::atomic<uint64_t> bytes_per_sync_{0};
  bool failed_ = false;  // the last attempt failed; only Prepare uses it
  std::mutex mutex_;
  bool working_ = false;   // guarded by mutex_
  PreparedSegment ready_;  // guarded by mutex_
};

}  // namespace quorate::storage

#endif  // QUORATE_STORAGE_SEGMENT_H_
