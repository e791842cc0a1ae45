// File: broker/journal/segments/log_reader.h
//
// Reads durable batches. A batch is first stored in the journal, the write-ahead log that all partitions share, and
// later moves to its partition's segments. LogReader reads from both places. Every batch is verified each time it is
// read. A damaged batch is never served, and is marked in the catalog (the manifest of all partitions).
//
// Reads are divided among queues called lanes, each with its own thread. The near lane serves reads near the end of a
// log. Those reads are urgent, because they come from followers and caught-up consumers, or are needed to open a
// partition. Readers that are far behind share the far lanes.
//
// All methods but LaneOf block. Read must run on its lane's thread; the other methods may be called from any thread.
#ifndef QUORATE_BROKER_JOURNAL_SEGMENTS_LOG_READER_H_
#define QUORATE_BROKER_JOURNAL_SEGMENTS_LOG_READER_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/buffer_pool.h"
#include "base/buffer_slice.h"
#include "base/mutex.h"
#include "broker/journal/catalog/catalog.h"
#include "broker/journal/journal.h"
#include "broker/journal/segments/damage_tracker.h"
#include "broker/journal/segments/log_segment.h"
#include "broker/journal/segments/segment_scanner.h"
#include "broker/journal/wal/journal_segments.h"
#include "quorate/file_system.h"

namespace quorate::journal {

inline constexpr size_t kNearLane = 0;
inline constexpr size_t kFarLanes = 3;  // the far lanes are numbered from 1

// One segment's open log and index. Only one lane's thread may use these fields. The log file stays open as long as a
// BufferSlice refers to it.
struct OpenSegmentFiles {
  std::string path;
  std::shared_ptr<File> file;
  uint64_t generation = 0;               // the files are outdated once PartitionLog::generation differs from this
  std::unique_ptr<File> index;           // null if the index file is missing or couldn't be opened
  std::map<Offset, uint64_t> resume_at;  // maps the offset at which a read ended to its file position
  OffsetRange served = {};               // the latest contiguous range of offsets that was read
};

// An LRU cache of the segments that readers have open, within a budget of file descriptors. Thread-safe.
class OpenFiles {
 public:
  using Name = std::tuple<PartitionKey, Offset, size_t>;  // a segment's partition and base offset, and the lane

  // Each segment counts as two files, its log and its index.
  explicit OpenFiles(size_t files_max) : logs_max_(std::max<size_t>(files_max / 2, 1)) {}

  // Returns null if the segment isn't open, or if PartitionLog::generation has changed since it was opened.
  std::shared_ptr<OpenSegmentFiles> Find(const Name& name, uint64_t generation);
  void Add(const Name& name, std::shared_ptr<OpenSegmentFiles> log);
  void CloseIf(absl::FunctionRef<bool(const PartitionKey& key, uint64_t generation)> unwanted);

 private:
  using Entry = std::pair<Name, std::shared_ptr<OpenSegmentFiles>>;

  const size_t logs_max_;
  Mutex mutex_;
  std::list<Entry> order_ QUORATE_GUARDED_BY(mutex_);  // most recently used first
  std::map<Name, std::list<Entry>::iterator> entries_ QUORATE_GUARDED_BY(mutex_);
};

// A BufferSlice can refer to a range of a segment file, and keeps that file open. This class closes such files in the
// background. If the segment was deleted meanwhile, closing the file frees its disk blocks, which is slow. That work
// must not stall the network thread that releases the slice.
//
// Thread-safe. Slices keep this object alive.
class SliceFiles : public std::enable_shared_from_this<SliceFiles> {
 public:
  // While the executor is null, a file is closed by the thread that drops its last slice.
  void SetExecutor(Executor* executor);
  // Returns a handle that keeps `file` open. A BufferSlice of that file stores the handle as its owner.
  std::shared_ptr<const void> Hold(std::shared_ptr<File> file);

 private:
  void Release(std::shared_ptr<File> file);

  Mutex mutex_;
  Executor* executor_ QUORATE_GUARDED_BY(mutex_) = nullptr;
};

// Knows which segments readers have open, including those that only a BufferSlice still refers to.
//
// Thread-safe. The files keep this object alive.
class SegmentsInUse : public std::enable_shared_from_this<SegmentsInUse> {
 public:
  using Name = std::pair<PartitionKey, Offset>;  // a segment's partition and base offset

  // The segment is in use until the last copy of the result is destroyed.
  std::shared_ptr<File> Track(const Name& name, std::unique_ptr<File> file);
  [[nodiscard]] bool Contains(const Name& name) const;

 private:
  mutable Mutex mutex_;
  std::multiset<Name> names_ QUORATE_GUARDED_BY(mutex_);
};

class LogReader {
 public:
  // `segments`, `catalog` and `damage` must outlive this object.
  LogReader(const JournalOptions& options, JournalSegments* segments, const SharedCatalog* catalog,
            DamageTracker* damage);

  // The lane for a read that begins at `from`.
  [[nodiscard]] size_t LaneOf(const PartitionKey& key, Offset from) const;
  // Reads and verifies whole batches from the disk, beginning at `from`; see Journal::Read.
  absl::StatusOr<std::vector<BufferSlice>> Read(size_t lane, const PartitionKey& key, Offset from, size_t max_bytes);
  // Returns the partition's state, for Journal::Open.
  absl::StatusOr<PartitionState> ReadState(const PartitionKey& key) const;
  // Returns the offset at which a search for `timestamp` should begin (see Journal::SeekTime). Returns `from` if the
  // index can't be read.
  [[nodiscard]] Offset SeekTime(const PartitionKey& key, Offset from, int64_t timestamp) const;
  // Returns the truncation that removes everything at or above `offset`.
  absl::StatusOr<Change> FindTruncation(const PartitionKey& key, Offset offset) const;
  // Reads a run (consecutive batches in the journal) that is about to be copied to the partition's segments. Only the
  // batch headers are checked, since later reads check the rest. On kCorruption the batches are lost, and `*raw` holds
  // the damaged bytes.
  absl::StatusOr<BufferSlice> ReadToSettle(const Run& run, std::string* raw) const;
  absl::StatusOr<std::string> ReadSnapshot(const PartitionKey& key, const std::string& topic,
                                           const ProducerSnapshot& snapshot) const;

  // Some partitions bypass the journal and write straight to their segments (direct_writer.h). Of these partitions,
  // the method returns those whose segments were read since the last call.
  std::set<PartitionKey> TakeDirectPartitionsRead();
  // Whether any partition's segments were read within the last `time`.
  [[nodiscard]] bool WasSegmentReadWithin(absl::Duration time) const;
  // Whether a reader has the segment's log file open. Once the catalog has dropped the segment, no new reader uses it.
  [[nodiscard]] bool IsOpen(const PartitionKey& key, Offset base) const { return in_use_->Contains({key, base}); }

  // Closes the files that became obsolete when the catalog changed. A deleted file frees its space only once closed.
  void CloseObsoleteFiles();
  void CloseFilesOf(const PartitionKey& key);
  void CloseAllFiles();
  // Sets the executor on which SliceFiles closes files. Call this again with null before that executor stops.
  void SetClosingExecutor(Executor* executor) { slice_files_->SetExecutor(executor); }

 private:
  // The location of the batch that holds an offset.
  struct Source {
    enum class Kind { kNothing, kJournal, kSegment };
    Kind kind = Kind::kNothing;
    std::vector<Run> runs;
    SegmentBounds bounds;
    Offset log_end;
    Offset readable_end;    // the next damaged offset, or the log end if there is none
    std::string directory;  // the partition's directory
    uint64_t generation = 0;
    bool is_direct = false;  // the partition's writes bypass the journal
  };
  [[nodiscard]] absl::StatusOr<Source> FindSource(const PartitionKey& key, Offset from, size_t max_bytes) const;
  [[nodiscard]] bool StillThere(const PartitionKey& key, const Source& source) const;

  // kCorruption if `from` is known to be damaged.
  [[nodiscard]] absl::Status CheckReadable(const PartitionKey& key, Offset from) const;

  // A value of nullopt means that the caller must retry the read. Either the batches have moved, for example from the
  // journal to a segment, or the read has just found damage and marked it.
  using MaybeSlices = absl::StatusOr<std::optional<std::vector<BufferSlice>>>;
  MaybeSlices ReadRuns(const PartitionKey& key, const Source& source, Offset from, size_t max_bytes) const;
  MaybeSlices ReadSegment(size_t lane, const PartitionKey& key, const Source& source, Offset from, size_t max_bytes);
  MaybeSlices ReadPart(const PartitionKey& key, const Source& source, OpenSegmentFiles* log, Offset from,
                       size_t max_bytes) const;
  // Reads the frame (journal entry) that holds `run` into `*frame`, and returns the run's batches. Sets `*path` to the
  // journal file, and `*position` to the first batch's position in that file. Returns nullopt if the journal file has
  // been recycled; the batches are then in the partition's segments.
  absl::StatusOr<std::optional<absl::string_view>> ReadRun(const Run& run, std::string* frame, std::string* path,
                                                           uint64_t* position) const;
  static size_t CountedBytes(const Run& run, absl::string_view bytes);
  // Finds the first batch or damaged range that ends after `offset`. Only the header of the returned batch is valid,
  // because the batch's bytes are freed before Locate returns.
  absl::StatusOr<std::optional<SegmentScanner::Item>> Locate(const OpenSegmentFiles& open, const Source& source,
                                                             Offset offset) const;
  // Returns null if the partition's segments have changed since `source` was looked up.
  absl::StatusOr<std::shared_ptr<OpenSegmentFiles>> OpenSegment(const PartitionKey& key, const Source& source) const;

  FileSystem* const files_;
  Clock* const clock_;
  const std::string directory_;
  const FrameCodec codec_;
  JournalSegments* const segments_;
  const SharedCatalog* const catalog_;
  DamageTracker* const damage_;
  const uint64_t near_bytes_;
  const std::shared_ptr<BufferPool<std::string>> buffers_;  // pooled, because a new string would be zeroed first
  OpenFiles open_;
  const std::shared_ptr<SliceFiles> slice_files_ = std::make_shared<SliceFiles>();
  const std::shared_ptr<SegmentsInUse> in_use_ = std::make_shared<SegmentsInUse>();
  mutable Mutex mutex_;
  std::optional<Instant> segment_read_at_ QUORATE_GUARDED_BY(mutex_);
  std::set<PartitionKey> direct_partitions_read_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_SEGMENTS_LOG_READER_H_
