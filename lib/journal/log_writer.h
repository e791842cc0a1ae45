// File: journal/log_writer.h
//
// Writes batches behind the last file of one partition, byte for byte as Kafka would have, with Kafka's indexes beside
// them, and begins a new file when it is time (K-L20 to K-L23).
//
// Blocking; one thread at a time. Nothing is durable by it.
#ifndef QUORATE_JOURNAL_LOG_WRITER_H_
#define QUORATE_JOURNAL_LOG_WRITER_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "journal/journal.h"
#include "journal/partition_log.h"
#include "quorate/file_system.h"
#include "wire/record_batch.h"

namespace quorate::journal {

class LogWriter {
 public:
  struct Options {
    FileSystem* files = nullptr;
    std::string directory;  // of the partition; exists
    FileLimits limits;
    int64_t now_ms = 0;  // for batches without timestamps
    bool roll = false;   // the first batch begins a new file
    uint64_t pass = 0;   // of a compaction: the files get the names that it gives them
  };
  // `log`: the partition's files, of which the last one goes on.
  LogWriter(Options options, std::vector<LogFile> log);

  // A new file that goes on from `base`. Append does it when it is time.
  absl::Status BeginFile(Offset base);
  // Whole batches, behind all others.
  absl::Status Append(std::string batches);
  // Bytes that should be batches from `first` on and aren't any more. They get a file of their own, so that whoever
  // reads there is told, and all others aren't disturbed.
  absl::Status AppendDamaged(Offset first, const std::string& bytes);
  // Another file of the partition, with a checksum in front of `text`.
  absl::Status WriteNote(const std::string& path, const std::string& text);
  // All that was appended is in the files.
  absl::Status Finish();
  // The last file's indexes exist, even if nothing is in them: they take the place of others.
  absl::Status MakeIndexes();
  // All files that this wrote are gone again.
  void RemoveAll();
  // Durable, file by file: where there is no common sync.
  absl::Status SyncEach();
  absl::Status SyncFiles();  // without the directory
  // Errors that a common sync doesn't tell.
  absl::Status CheckWritten();

  [[nodiscard]] const std::vector<LogFile>& files() const { return log_; }
  [[nodiscard]] bool rolls() const { return roll_; }  // the next batch begins a new file
  // The last file was gone or too short to be continued, so a new one was begun.
  [[nodiscard]] bool lost_last_file() const { return lost_last_file_; }
  [[nodiscard]] size_t files_written() const { return written_.size(); }

 private:
  absl::Status Add(const wire::Batch& batch);
  [[nodiscard]] bool MustRoll(const wire::Batch& batch) const;
  absl::Status ContinueFile();  // or sets roll_
  absl::Status FlushLog();
  absl::Status FlushIndexes();
  absl::Status FlushIndex(absl::string_view suffix, size_t entry_bytes, std::string* entries);
  void AddIndexEntry(const wire::BatchHeader& header);
  void AddTimeEntry();
  absl::StatusOr<File*> OpenIndex(absl::string_view suffix, size_t entry_bytes, uint64_t* size);
  [[nodiscard]] std::string PathOf(absl::string_view suffix) const;

  const Options options_;
  std::vector<LogFile> log_;
  bool roll_;
  bool lost_last_file_ = false;
  std::vector<std::unique_ptr<File>> written_;
  File* file_ = nullptr;  // the last file, once it is open

  std::deque<std::string> buffers_;  // hold what pieces_ points to
  std::vector<absl::string_view> pieces_;
  uint64_t buffered_ = 0;     // bytes in pieces_: the last file's, behind what is written
  uint64_t written_out_ = 0;  // up to here the device has been told to write
  std::string index_;         // entries that wait
  std::string time_index_;
  int64_t timed_ = -1;  // the newest timestamp in the time index, as far as this visit knows
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_LOG_WRITER_H_
