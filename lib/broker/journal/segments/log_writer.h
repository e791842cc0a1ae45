// File: broker/journal/segments/log_writer.h
//
// Appends batches to a partition's last segment and writes the segment's indexes, byte for byte as Kafka would. It
// rolls a new segment when the current one reaches its size or age limit (K-L20 to K-L23).
//
// Calls block, and only one thread at a time may make them. Appending makes nothing durable.
#ifndef QUORATE_BROKER_JOURNAL_SEGMENTS_LOG_WRITER_H_
#define QUORATE_BROKER_JOURNAL_SEGMENTS_LOG_WRITER_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "base/buffer_slice.h"
#include "broker/batches/record_batch.h"
#include "broker/journal/catalog/partition_log.h"
#include "broker/journal/journal.h"
#include "broker/journal/segments/direct_io_appender.h"
#include "quorate/file_system.h"

namespace quorate::journal {

class LogWriter {
 public:
  struct Options {
    FileSystem* files = nullptr;
    std::string directory;  // the partition's directory; must exist
    SegmentLimits limits;
    int64_t now_ms = 0;            // for batches without timestamps
    AppendTime appended = {};      // when the batches arrived; unset if PartitionLog or an import dates the result
    bool roll = false;             // the first batch rolls a new segment
    uint64_t pass = 0;             // nonzero for a compaction, repair or import; goes into temporary file names
    bool starts_write_out = true;  // whether this writer, rather than its caller, calls File::StartWriteOut
    // Optional. The writer calls this function before it writes batches, and passes the size of the write. The function
    // returns a queue to switch the segment to direct I/O, or null to keep using the page cache. If you set this
    // option, call StopDirectIo when you have finished writing.
    std::function<DirectIoQueue*(uint64_t bytes)> choose_direct_io = nullptr;
    // Optional. The writer calls this function when it rolls a segment that uses direct I/O. The function may return
    // the path of a file to recycle (spare_segments.h). The new segment then uses direct I/O from its first byte.
    std::function<std::optional<std::string>()> take_spare = nullptr;
    // Required with take_spare. Takes over a recycled file that still has old bytes after the first `bytes`.
    std::function<void(std::unique_ptr<File> file, uint64_t bytes)> truncate_later = nullptr;
  };
  // `log` lists the partition's segments. The writer appends to the last of them.
  LogWriter(Options options, std::vector<LogSegment> log);

  // Rolls a new segment at `base`. Append and Add do this themselves when a limit is reached.
  absl::Status BeginSegment(Offset base);
  // Appends whole batches. A BufferSlice must hold its bytes in memory, not only in a file.
  absl::Status Append(BufferSlice batches);
  absl::Status Append(std::string batches);
  // Appends one batch without copying it, so its bytes must stay valid until FlushLog.
  absl::Status Add(const wire::Batch& batch);
  // Writes the buffered batches, but not their index entries.
  absl::Status FlushLog();
  // Stores `bytes`, the corrupt batches that begin at offset `first`. They get their own segment, so that the damage
  // affects only reads of that segment.
  absl::Status AppendDamaged(Offset first, const std::string& bytes);
  // Writes a producer snapshot file, with a checksum in front of `text`.
  absl::Status WriteSnapshot(const std::string& path, const std::string& text);
  // Writes all buffered batches and index entries to the files.
  absl::Status Finish();
  // Creates the last segment's index files, even if they have no entries. A compaction or repair renames the new files
  // over those of the old segment. Without new index files, the old segment's indexes would remain.
  absl::Status MakeIndexes();
  // Removes all files that this writer created.
  void RemoveAll();
  // Syncs each written file, and the directory. Use it where FileSystem::SyncAll doesn't cover them.
  absl::Status SyncEach();
  absl::Status SyncFiles();  // syncs the written files, but not the directory
  // Checks for write errors that FileSystem::SyncAll doesn't report.
  absl::Status CheckWritten();
  // Closes all files except the active segment's log file. Later syncs don't cover the closed files.
  void CloseOtherFiles();
  void SetLimits(const SegmentLimits& limits, int64_t now_ms);
  void SetAppendTime(AppendTime appended) { options_.appended = appended; }  // of the next batches

  // Appends to the active segment with direct I/O, until StopDirectIo or the next roll. The segment must be open and
  // synced. `queue` must outlive this writer. To make these appends durable, call the queue's Flush instead of syncing
  // the file.
  absl::Status StartDirectIo(DirectIoQueue* queue);
  // If has_old_bytes() is true, the file goes to Options::truncate_later, and nothing more may be appended to it.
  absl::Status StopDirectIo();
  [[nodiscard]] bool uses_direct_io() const { return direct_io_ != nullptr; }
  // Whether the active segment is a recycled file that isn't fully overwritten yet.
  [[nodiscard]] bool has_old_bytes() const { return uses_direct_io() && direct_io_->has_old_bytes(); }

  [[nodiscard]] File* active_file() const { return file_; }  // null before the first batch
  [[nodiscard]] const std::vector<LogSegment>& segments() const { return log_; }
  [[nodiscard]] bool rolls() const { return roll_; }  // whether the next batch rolls a new segment
  // Whether the writer rolled a new segment because the last segment's file was missing or too short.
  [[nodiscard]] bool lost_last_segment() const { return lost_last_segment_; }
  [[nodiscard]] size_t files_written() const { return written_.size(); }

 private:
  [[nodiscard]] bool MustRoll(const wire::Batch& batch) const;
  absl::Status ContinueSegment();  // opens the last segment; sets roll_ if it is missing, too short or linked
  // Makes the last segment's file. Recycles a spare if there is one, unless `queue` is null.
  absl::Status CreateSegmentFile(DirectIoQueue* queue);
  absl::StatusOr<std::unique_ptr<File>> Recycle(const std::string& spare, DirectIoQueue* queue);
  absl::Status WriteParts(uint64_t position);
  absl::Status FlushIndexes();
  absl::Status FlushIndex(absl::string_view suffix, size_t entry_bytes, std::string* entries);
  void AddIndexEntry(const wire::BatchHeader& header);
  void AddTimeEntry();
  absl::StatusOr<File*> OpenIndex(absl::string_view suffix);
  [[nodiscard]] std::string PathOf(absl::string_view suffix) const;

  Options options_;
  std::vector<LogSegment> log_;
  bool roll_;
  bool lost_last_segment_ = false;
  std::vector<std::unique_ptr<File>> written_;
  File* file_ = nullptr;  // the last segment, once it is open
  std::unique_ptr<DirectIoAppender> direct_io_;

  std::deque<std::shared_ptr<const void>> buffers_;  // the memory that parts_ points into
  std::vector<absl::string_view> parts_;
  uint64_t buffered_ = 0;     // bytes in parts_, not yet written to the last segment
  uint64_t written_out_ = 0;  // the file position up to which writeback to the disk has been started
  std::string index_;         // entries not yet written
  std::string time_index_;
  int64_t timed_ = -1;  // the newest timestamp that this writer has put into the time index
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_SEGMENTS_LOG_WRITER_H_
