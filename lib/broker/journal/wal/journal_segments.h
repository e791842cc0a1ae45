// File: broker/journal/wal/journal_segments.h
//
// The journal is the write-ahead log that all partitions of a data directory share. Its files are called segments, and
// its entries are called frames. A position is a byte's address in the whole journal, and is never reused.
//
// JournalSegments tracks which file holds each position, and which files can be recycled. A file is recycled with one
// rename. The file needn't be zeroed, because each frame stores its own position. Recovery therefore recognizes the
// stale frames in a recycled file.
//
// Thread-safe, but only one thread may call Begin.
#ifndef QUORATE_BROKER_JOURNAL_WAL_JOURNAL_SEGMENTS_H_
#define QUORATE_BROKER_JOURNAL_WAL_JOURNAL_SEGMENTS_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/mutex.h"
#include "quorate/file_system.h"

namespace quorate::journal {

struct JournalSegment {
  uint64_t position = 0;  // journal position of the first byte
  uint64_t capacity = 0;
  uint64_t filled = 0;  // bytes of the file whose blocks are allocated
  // The value that JournalSegments::generation_ had when the file was created. Recycling doesn't change this field.
  // Retire increments generation_, and a file with a lower generation is retired (marked for deletion).
  uint64_t generation = 0;
  std::string path;
  std::shared_ptr<File> file;
  [[nodiscard]] uint64_t end() const { return position + capacity; }
};

class JournalSegments {
 public:
  // `files` must outlive this object.
  JournalSegments(FileSystem* files, std::string directory) : files_(files), directory_(std::move(directory)) {}
  // Recovery calls SetLimits before any other method.
  void SetLimits(uint64_t segment_bytes, uint64_t journal_bytes);

  // Recovery calls these for the segments that it finds, in the order of their positions.
  void AddUsed(JournalSegment segment);
  void AddFree(JournalSegment segment);

  // Creates or recycles a file for a new segment, which begins at `position` and holds at least `bytes` bytes. A
  // recycled file keeps its old contents. Fails with kDiskFull if there is no space; nothing has changed then.
  absl::StatusOr<JournalSegment> Begin(uint64_t position, uint64_t bytes);
  // Frees the segments below `position` for recycling. The caller has checked that recovery no longer needs them.
  // A segment isn't freed if it holds a position in `pinned`. `pinned` must be sorted.
  void Release(uint64_t position, const std::vector<uint64_t>& pinned);
  // Whether Release would free a segment.
  [[nodiscard]] bool CanRelease(uint64_t position, const std::vector<uint64_t>& pinned) const;
  // The total size of the segments that hold a position in `pinned`.
  [[nodiscard]] uint64_t PinnedBytes(const std::vector<uint64_t>& pinned) const;
  // Removes the free files that can't be used again, or that exceed the journal's size limit.
  void RemoveSurplus();

  // Retires all existing files, so that the old records in them don't stay on disk indefinitely. The journal's writer
  // then moves to a new file. A retired file is deleted instead of recycled.
  void Retire() { ++generation_; }
  [[nodiscard]] bool IsRetired(const JournalSegment& segment) const { return segment.generation < generation_; }
  [[nodiscard]] bool UsesRetired() const;
  [[nodiscard]] bool IsLastRetired() const;

  // The segment that holds `position`.
  [[nodiscard]] std::optional<JournalSegment> Find(uint64_t position) const;
  [[nodiscard]] uint64_t used_bytes() const { return used_bytes_; }  // takes no lock
  [[nodiscard]] uint64_t BytesBelow(uint64_t position) const;        // size of the used segments below `position`
  [[nodiscard]] size_t file_count() const;

 private:
  std::optional<JournalSegment> TakeFree();

  FileSystem* const files_;
  const std::string directory_;
  uint64_t segment_bytes_ = 0;
  uint64_t journal_bytes_ = 0;
  std::atomic<uint64_t> generation_{0};
  std::atomic<uint64_t> used_bytes_{0};  // the total capacity of used_; changed only under mutex_

  mutable Mutex mutex_;
  std::deque<JournalSegment> used_ QUORATE_GUARDED_BY(mutex_);  // sorted by position
  std::vector<JournalSegment> free_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_WAL_JOURNAL_SEGMENTS_H_
