// File: journal/journal_segments.h
//
// The journal's files: which part of the endless journal lies where, and which files can be used again. A file takes
// its next place by one rename. Its old frames carry old positions and count as nothing, so nothing is zeroed.
//
// Thread-safe. Only one thread may Begin.
#ifndef QUORATE_JOURNAL_JOURNAL_SEGMENTS_H_
#define QUORATE_JOURNAL_JOURNAL_SEGMENTS_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "quorate/file_system.h"

namespace quorate::journal {

struct JournalSegment {
  uint64_t position = 0;  // of its first byte
  uint64_t capacity = 0;
  uint64_t filled = 0;  // so many bytes of the file have their blocks on the disk
  std::string path;
  std::shared_ptr<File> file;
  [[nodiscard]] uint64_t end() const { return position + capacity; }
};

class JournalSegments {
 public:
  // `files` outlives it.
  JournalSegments(FileSystem* files, std::string directory, uint64_t segment_bytes, uint64_t journal_bytes);

  // As a start finds them, in the order of their positions.
  void AddUsed(JournalSegment segment);
  void AddFree(JournalSegment segment);

  // A file, known by its new name, for the segment that begins at `position` and holds `bytes` at least. Its contents
  // are those of whatever it was before. kDiskFull: there is no room, and nothing has happened.
  absl::StatusOr<JournalSegment> Begin(uint64_t position, uint64_t bytes);
  // Nothing below `position` is needed any more, by no catalog on disk, except the sorted positions `pinned`.
  void Release(uint64_t position, const std::vector<uint64_t>& pinned);
  // Release would free a segment.
  [[nodiscard]] bool CanRelease(uint64_t position, const std::vector<uint64_t>& pinned) const;
  [[nodiscard]] uint64_t PinnedBytes(const std::vector<uint64_t>& pinned) const;  // of the segments that hold them
  // Removes the free files that can't be used again, or that the journal's limit has no room for.
  void RemoveSurplus();

  // Where `position` lies.
  [[nodiscard]] std::optional<JournalSegment> Find(uint64_t position) const;
  [[nodiscard]] uint64_t used_bytes() const;

 private:
  std::optional<JournalSegment> TakeFree();

  FileSystem* const files_;
  const std::string directory_;
  const uint64_t segment_bytes_;
  const uint64_t journal_bytes_;

  mutable std::mutex mutex_;
  std::deque<JournalSegment> used_;   // guarded by mutex_; by position
  std::vector<JournalSegment> free_;  // guarded by mutex_
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_JOURNAL_SEGMENTS_H_
