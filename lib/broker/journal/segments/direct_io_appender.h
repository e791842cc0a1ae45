// File: broker/journal/segments/direct_io_appender.h
//
// Appends to segments with direct I/O. All segments share one buffer, and each append is copied into it.
// DirectIoQueue::Flush then writes and syncs all buffered appends at once. Direct I/O writes whole blocks, so each
// append rewrites the file's last partial block and is padded with zeros. Space is preallocated, so that a full disk is
// detected before any byte is written.
//
// The padding and the preallocation make a file longer than its data. Detach() truncates the file. After a crash, the
// background writer of segments (settler.h) truncates the file instead. A recycled file (spare_segments.h) is longer
// than its data from the start.
//
// Calls block, and only one thread at a time may make them.
#ifndef QUORATE_BROKER_JOURNAL_SEGMENTS_DIRECT_IO_APPENDER_H_
#define QUORATE_BROKER_JOURNAL_SEGMENTS_DIRECT_IO_APPENDER_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "quorate/file_system.h"

namespace quorate::journal {

// A read from a segment suggests that a consumer is lagging. For this long after such a read, writes use the page cache
// instead of direct I/O, so that the consumer finds the newer batches in memory.
inline constexpr absl::Duration kPageCacheTime = absl::Seconds(10);

// Holds the writes that are waiting in the shared buffer, at most one per file.
class DirectIoQueue {
 public:
  // `files` must outlive this object. `directory` is used to query the file system's free space.
  DirectIoQueue(FileSystem* files, std::string directory, std::unique_ptr<DirectIo> io)
      : files_(files), directory_(std::move(directory)), io_(std::move(io)) {}

  // Makes all queued writes durable. After one failure, every later call fails too. The reason is that one flush covers
  // several files, and the writer of each file must see the error.
  absl::Status Flush();

  [[nodiscard]] bool has_failed() const { return !failure_.ok(); }
  [[nodiscard]] DirectIo& io() const { return *io_; }
  [[nodiscard]] uint64_t FreeDiskBytes() const { return files_->FreeBytes(directory_).value_or(0); }

  // Returns the unused part of the buffer, for the next write to `file`. Flushes first if the buffer is full, or if
  // `file` already has a queued write.
  absl::StatusOr<absl::Span<char>> Reserve(const File* file);
  // Queues the first `length` bytes of the span that Reserve returned.
  void Push(File* file, uint64_t offset, size_t length);
  void Cancel(const File* file);

 private:
  FileSystem* const files_;
  const std::string directory_;
  const std::unique_ptr<DirectIo> io_;
  std::vector<DirectIo::Write> writes_;
  size_t used_bytes_ = 0;
  absl::Status failure_;
};

class DirectIoAppender {
 public:
  // Makes an appender for `file`, whose current size is `end`. If `allocates_ahead` is true, the appender preallocates
  // disk space for later appends. `queue` and `file` must outlive the appender.
  //
  // DirectIoQueue::Flush syncs only the appended bytes. It doesn't sync the bytes that the file already has.
  static absl::StatusOr<std::unique_ptr<DirectIoAppender>> Attach(DirectIoQueue* queue, File* file, uint64_t end,
                                                                  bool allocates_ahead);
  // Makes an appender that overwrites `file` from its start. Each append ends with kSegmentEndMark until the old
  // contents are gone.
  static absl::StatusOr<std::unique_ptr<DirectIoAppender>> Recycle(DirectIoQueue* queue, File* file);
  ~DirectIoAppender() { queue_->Cancel(file_); }
  DirectIoAppender(const DirectIoAppender&) = delete;
  DirectIoAppender& operator=(const DirectIoAppender&) = delete;

  // The bytes are durable after the queue's next Flush.
  absl::Status Append(absl::Span<const absl::string_view> parts);
  // Flushes the queue, truncates the file to its data, and switches the file back to buffered I/O.
  absl::Status Detach();
  // Like Detach, but the caller must truncate the file to end().
  absl::Status DetachWithoutTruncating();

  [[nodiscard]] DirectIoQueue* queue() const { return queue_; }
  [[nodiscard]] uint64_t end() const { return end_; }
  [[nodiscard]] bool has_old_bytes() const { return end_ < old_end_; }

 private:
  DirectIoAppender(DirectIoQueue* queue, File* file, uint64_t end, bool allocates_ahead, std::string last_block)
      : queue_(queue),
        file_(file),
        allocates_ahead_(allocates_ahead),
        end_(end),
        allocated_(end),
        last_block_(std::move(last_block)) {}

  absl::Status AllocateUpTo(uint64_t needed);
  // Queues the writes of parts_, which begin at the block boundary `offset`. The data ends at `new_end`, and the parts
  // end at `write_end`.
  absl::Status QueueParts(uint64_t offset, uint64_t new_end, uint64_t write_end);

  DirectIoQueue* const queue_;
  File* const file_;
  const bool allocates_ahead_;
  uint64_t end_;                          // the end of the data, including queued writes
  uint64_t allocated_;                    // the file has space up to this position
  uint64_t old_end_ = 0;                  // the size that a recycled file had at first
  std::string last_block_;                // the data after the last block boundary
  std::vector<absl::string_view> parts_;  // of the current append; kept to reuse the allocation
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_SEGMENTS_DIRECT_IO_APPENDER_H_
