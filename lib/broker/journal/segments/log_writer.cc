// Writes a partition's segments. As in Kafka, a segment has a log file, an offset index and a time index. To roll means
// to close the last segment and begin a new one.
//
// The journal is the write-ahead log that all partitions of a data directory share. Writeback is the kernel's transfer
// of data from the page cache to the disk. File::StartWriteOut starts writeback.

#include "broker/journal/segments/log_writer.h"

#include <algorithm>
#include <utility>

#include "absl/status/statusor.h"
#include "base/crc32c.h"
#include "base/file_errors.h"
#include "base/hard_links.h"
#include "base/invariant.h"
#include "base/little_endian.h"
#include "broker/journal/file_names.h"
#include "broker/journal/segments/log_segment.h"
#include "wire/big_endian.h"

namespace quorate::journal {
namespace {

constexpr uint64_t kWriteBytes = 1u << 20;
// A write of this size starts its own writeback. Otherwise the writes to many partitions would all reach the disk at
// their common sync, and the journal's next sync would wait behind them. Smaller writes are cheaper in bulk.
constexpr uint64_t kWriteOutBytesMin = 64u << 10;
// Before it begins a segment, the writer syncs and closes its open files if there are at least this many.
constexpr size_t kWrittenFilesMax = 16;

}  // namespace

LogWriter::LogWriter(Options options, std::vector<LogSegment> log)
    : options_(std::move(options)), log_(std::move(log)), roll_(options_.roll || log_.empty()) {}

std::string LogWriter::PathOf(absl::string_view suffix) const {
  const Offset base = log_.back().base;
  return JoinPath(options_.directory,
                  options_.pass == 0 ? OffsetFileName(base, suffix) : CleanedFileName(base, suffix, options_.pass));
}

absl::Status LogWriter::Append(std::string batches) {
  const auto owner = std::make_shared<const std::string>(std::move(batches));
  return Append(BufferSlice{owner, *owner});
}

absl::Status LogWriter::Append(BufferSlice batches) {
  buffers_.push_back(std::move(batches.owner));
  absl::string_view rest = batches.memory;
  while (const std::optional<wire::Batch> batch = wire::TakeBatch(&rest)) {
    if (absl::Status status = Add(*batch); !status.ok()) return status;
  }
  return buffered_ < kWriteBytes ? absl::OkStatus() : FlushLog();
}

absl::Status LogWriter::AppendDamaged(Offset first, const std::string& bytes) {
  if (absl::Status status = BeginSegment(first); !status.ok()) return status;
  // Put an invalid batch header in front, so that no reader mistakes the damaged bytes for a valid batch.
  std::string head = "What follows was damaged in the journal.";
  head.resize(wire::kBatchHeaderBytes);
  const absl::string_view parts[] = {head, bytes};
  if (absl::Status status = file_->WriteAt(0, parts); !status.ok()) return status;
  log_.back().bytes = head.size() + bytes.size();
  log_.back().max_timestamp = options_.now_ms;
  roll_ = true;
  return absl::OkStatus();
}

absl::Status LogWriter::WriteSnapshot(const std::string& path, const std::string& text) {
  absl::StatusOr<std::unique_ptr<File>> file = OpenUnshared(options_.files, path, OpenMode::kOpenOrCreate);
  if (!file.ok()) return file.status();
  std::string sum;
  AppendLittleEndian(Crc32c(text), &sum);
  if (absl::Status status = (*file)->Truncate(0); !status.ok()) return status;
  const absl::string_view parts[] = {sum, text};
  if (absl::Status status = (*file)->WriteAt(0, parts); !status.ok()) return status;
  written_.push_back(*std::move(file));
  return absl::OkStatus();
}

bool LogWriter::MustRoll(const wire::Batch& batch) const {
  if (roll_) return true;
  const LogSegment& segment = log_.back();
  if (segment.bytes == 0) return false;
  // The age also counts from this process's first write to the segment. If timestamps are missing or don't advance,
  // appends would otherwise keep the segment open and young, and so out of reach of retention and compaction.
  const bool has_times = segment.first_timestamp >= 0 && batch.header.max_timestamp >= 0;
  const int64_t open_for = segment.opened_ms < 0 ? 0 : options_.now_ms - segment.opened_ms;
  const int64_t age = std::max(has_times ? batch.header.max_timestamp - segment.first_timestamp : 0, open_for);
  const bool too_old = options_.limits.segment_age != absl::InfiniteDuration() &&
                       age > absl::ToInt64Milliseconds(options_.limits.segment_age);
  const uint64_t entries = segment.bytes / std::max<uint64_t>(options_.limits.index_interval_bytes, 1) + 1;
  const uint64_t bytes_max = std::min<uint64_t>(options_.limits.segment_bytes, INT32_MAX);
  return segment.bytes + batch.bytes.size() > bytes_max || too_old ||
         batch.header.last_offset() - segment.base.value() > INT32_MAX || entries * kIndexEntryBytes > kIndexBytesMax;
}

absl::Status LogWriter::Add(const wire::Batch& batch) {
  const wire::BatchHeader& header = batch.header;
  if (file_ == nullptr && !MustRoll(batch)) {
    if (absl::Status status = ContinueSegment(); !status.ok()) return status;
  }
  if (MustRoll(batch)) {
    if (absl::Status status = BeginSegment(Offset(header.base_offset)); !status.ok()) return status;
  }
  LogSegment& segment = log_.back();
  QUORATE_INVARIANT(header.base_offset >= segment.base.value(), "batch=", header.base_offset,
                    " file=", segment.base.value());
  QUORATE_INVARIANT(segment.bytes <= INT32_MAX, "bytes=", segment.bytes);  // the index stores 32-bit positions
  if (segment.unindexed > options_.limits.index_interval_bytes) AddIndexEntry(header);
  if (segment.bytes == 0) segment.first_timestamp = header.max_timestamp;
  if (segment.bytes == 0 || segment.opened_ms < 0) segment.opened_ms = options_.now_ms;
  segment.appended = Later(segment.appended, options_.appended);
  const bool has_times = segment.max_timestamp_offset != kNoOffset;
  if (header.max_timestamp < 0) {
    if (!has_times) segment.max_timestamp = options_.now_ms;  // Kafka uses the file's mtime in this case
  } else if (!has_times || header.max_timestamp > segment.max_timestamp) {
    segment.max_timestamp = header.max_timestamp;
    segment.max_timestamp_offset = Offset(header.last_offset());
  }
  const bool adjacent = !parts_.empty() && parts_.back().data() + parts_.back().size() == batch.bytes.data();
  if (adjacent) {
    parts_.back() = absl::string_view(parts_.back().data(), parts_.back().size() + batch.bytes.size());
  } else {
    parts_.push_back(batch.bytes);
  }
  buffered_ += batch.bytes.size();
  segment.bytes += batch.bytes.size();
  segment.unindexed = segment.unindexed == UINT64_MAX ? batch.bytes.size() : segment.unindexed + batch.bytes.size();
  return absl::OkStatus();
}

void LogWriter::AddIndexEntry(const wire::BatchHeader& header) {
  LogSegment& segment = log_.back();
  if (segment.bytes == 0) return;  // the first batch needs no entry: a search starts at position 0 by default
  const auto relative = static_cast<int32_t>(header.last_offset() - segment.base.value());
  AppendIndexEntry(IndexEntry{relative, static_cast<int32_t>(segment.bytes)}, &index_);
  AddTimeEntry();
  segment.unindexed = 0;
}

void LogWriter::AddTimeEntry() {
  const LogSegment& segment = log_.back();
  if (segment.max_timestamp <= timed_ || segment.max_timestamp_offset < segment.base) return;
  const auto relative = static_cast<int32_t>(segment.max_timestamp_offset - segment.base);
  AppendTimeIndexEntry(segment.max_timestamp, relative, &time_index_);
  timed_ = segment.max_timestamp;
}

absl::Status LogWriter::BeginSegment(Offset base) {
  // The base offset is the file's name, so a repeated base offset would overwrite a segment.
  QUORATE_INVARIANT(log_.empty() || base > log_.back().base, "base=", base.value(),
                    " after=", log_.back().base.value());
  DirectIoQueue* const queue = uses_direct_io() ? direct_io_->queue() : nullptr;
  if (file_ != nullptr) {
    AddTimeEntry();
    if (absl::Status status = FlushLog(); !status.ok()) return status;
    if (absl::Status status = StopDirectIo(); !status.ok()) return status;
    if (absl::Status status = FlushIndexes(); !status.ok()) return status;
  } else if (!log_.empty() && !lost_last_segment_ && log_.back().max_timestamp_offset < base) {
    // Add the final entry to the old segment's time index. An earlier LogWriter wrote that segment and didn't add the
    // entry. Ignore a failure, because damage to the old segment must not block appends to the new segment.
    const size_t open_files = written_.size();
    AddTimeEntry();
    if (!FlushIndexes().ok()) written_.resize(open_files);
    time_index_.clear();
  }
  // Limit the number of open files. With a short segment.ms, every batch may roll a new segment.
  if (written_.size() >= kWrittenFilesMax) {
    if (absl::Status status = SyncFiles(); !status.ok()) return status;
    file_ = nullptr;
    written_.clear();
  }
  log_.push_back(LogSegment{base});
  log_.back().unindexed = 0;
  log_.back().appended = options_.appended;
  // Remove any old files with the new segment's names. A crash or a truncation may have left them behind. A reader can
  // keep using an old file that is already open.
  for (absl::string_view suffix : {kLogSuffix, kIndexSuffix, kTimeIndexSuffix}) {
    const absl::Status removed = options_.files->Remove(PathOf(suffix));
    if (!removed.ok() && !absl::IsNotFound(removed)) return removed;
  }
  if (absl::Status status = CreateSegmentFile(queue); !status.ok()) return status;
  written_out_ = 0;
  timed_ = -1;
  roll_ = false;
  return absl::OkStatus();
}

absl::Status LogWriter::CreateSegmentFile(DirectIoQueue* queue) {
  const std::optional<std::string> spare =
      queue == nullptr || options_.take_spare == nullptr ? std::nullopt : options_.take_spare();
  // A backup may have linked the spare since it was set aside. Removing one of two links is quick.
  const bool recycles = spare.has_value() && options_.files->IsOnlyName(*spare);
  if (spare.has_value() && !recycles) options_.files->Remove(*spare).IgnoreError();
  absl::StatusOr<std::unique_ptr<File>> file =
      recycles ? Recycle(*spare, queue) : options_.files->Open(PathOf(kLogSuffix), OpenMode::kCreate);
  if (!file.ok()) return file.status();
  written_.push_back(*std::move(file));
  file_ = written_.back().get();
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<File>> LogWriter::Recycle(const std::string& spare, DirectIoQueue* queue) {
  const std::string path = PathOf(kLogSuffix);
  if (absl::Status status = options_.files->Rename(spare, path); !status.ok()) return status;
  absl::StatusOr<std::unique_ptr<File>> file = options_.files->Open(path, OpenMode::kReadWrite);
  if (!file.ok()) return file;
  absl::StatusOr<std::unique_ptr<DirectIoAppender>> appender = DirectIoAppender::Recycle(queue, file->get());
  if (absl::IsUnimplemented(appender.status())) {  // the file is of no use without direct I/O
    if (absl::Status status = (*file)->Truncate(0); !status.ok()) return status;
    return file;
  }
  if (!appender.ok()) return appender.status();
  direct_io_ = *std::move(appender);
  return file;
}

absl::Status LogWriter::ContinueSegment() {
  absl::StatusOr<std::unique_ptr<File>> file = options_.files->Open(PathOf(kLogSuffix), OpenMode::kReadWrite);
  if (!file.ok() && !IsMissingFile(file.status())) return file.status();
  const uint64_t bytes = log_.back().bytes;
  const absl::StatusOr<uint64_t> size = file.ok() ? (*file)->Size() : absl::StatusOr<uint64_t>(0);
  if (!size.ok()) return size.status();
  if (!file.ok() || *size < bytes) {
    roll_ = lost_last_segment_ = true;
    return absl::OkStatus();
  }
  // A backup may share the file, or a symbolic link may lead to a disk that the settler's sync doesn't cover.
  if (IsLinked(options_.files, PathOf(kLogSuffix))) {
    roll_ = true;
    return absl::OkStatus();
  }
  if (*size > bytes) {
    if (absl::Status status = (*file)->Truncate(bytes); !status.ok()) return status;
  }
  written_.push_back(*std::move(file));
  file_ = written_.back().get();
  written_out_ = bytes;
  return absl::OkStatus();
}

absl::Status LogWriter::WriteParts(uint64_t position) {
  if (!uses_direct_io() && options_.choose_direct_io != nullptr) {
    if (DirectIoQueue* queue = options_.choose_direct_io(buffered_)) {
      // If the file can't switch to direct I/O, keep writing through the page cache.
      direct_io_ = DirectIoAppender::Attach(queue, file_, position, /*allocates_ahead=*/false).value_or(nullptr);
    }
  }
  if (uses_direct_io()) return direct_io_->Append(parts_);
  if (absl::Status status = file_->WriteAt(position, parts_); !status.ok()) return status;
  if (!options_.starts_write_out) return absl::OkStatus();
  // Limit the amount of writeback in flight, because writeback slows down the journal's syncs. StartWriteOut first
  // waits for any writeback that is already running in the given range. So the first call below waits for the writeback
  // of the previous write. The second call starts the writeback of the current write.
  if (position > written_out_) {
    if (absl::Status status = file_->StartWriteOut(written_out_, position - written_out_); !status.ok()) return status;
  }
  return buffered_ < kWriteOutBytesMin ? absl::OkStatus() : file_->StartWriteOut(position, buffered_);
}

absl::Status LogWriter::FlushLog() {
  if (!parts_.empty()) {
    const uint64_t end = log_.back().bytes;
    QUORATE_INVARIANT(buffered_ <= end, "buffered=", buffered_, " end=", end);
    if (absl::Status status = WriteParts(end - buffered_); !status.ok()) return status;
    written_out_ = end - buffered_;
  }
  parts_.clear();
  buffered_ = 0;
  // Keep the last buffer, because Append may still be adding batches from it.
  while (buffers_.size() > 1) buffers_.pop_front();
  return absl::OkStatus();
}

absl::StatusOr<File*> LogWriter::OpenIndex(absl::string_view suffix) {
  absl::StatusOr<std::unique_ptr<File>> file = OpenUnshared(options_.files, PathOf(suffix), OpenMode::kOpenOrCreate);
  if (!file.ok()) return file.status();
  written_.push_back(*std::move(file));
  return written_.back().get();
}

absl::Status LogWriter::FlushIndexes() {
  if (absl::Status status = FlushIndex(kIndexSuffix, kIndexEntryBytes, &index_); !status.ok()) return status;
  return FlushIndex(kTimeIndexSuffix, kTimeIndexEntryBytes, &time_index_);
}

// Appends `entries` to an index file. To keep the index sorted, this function first drops stale entries. A stale entry
// is left over from a crash, and points beyond the segment's valid end.
//
// The function compares entries by their last field. In the offset index, that field is a file position. In the time
// index, it is a relative offset.
absl::Status LogWriter::FlushIndex(absl::string_view suffix, size_t entry_bytes, std::string* entries) {
  if (entries->empty()) return absl::OkStatus();
  QUORATE_INVARIANT(entries->size() % entry_bytes == 0, "bytes=", entries->size(), " entry=", entry_bytes);
  const absl::StatusOr<File*> file = OpenIndex(suffix);
  if (!file.ok()) return file.status();
  const absl::StatusOr<uint64_t> old_size = (*file)->Size();
  if (!old_size.ok()) return old_size.status();
  uint64_t size = *old_size / entry_bytes * entry_bytes;
  const size_t place_at = entry_bytes - sizeof(int32_t);
  const auto first_new = wire::ReadBigEndian<int32_t>(entries->data() + place_at);
  std::string last;
  for (; size > 0; size -= entry_bytes) {
    if (absl::Status status = (*file)->ReadAt(size - entry_bytes, entry_bytes, &last); !status.ok()) return status;
    if (last.size() == entry_bytes && wire::ReadBigEndian<int32_t>(last.data() + place_at) < first_new) break;
  }
  // Truncate only if the write would leave stale entries behind. A truncation that frees a block waits for the disk.
  if (*old_size > size + entries->size()) {
    if (absl::Status status = (*file)->Truncate(size); !status.ok()) return status;
  }
  if (absl::Status status = (*file)->WriteAt(size, {*entries}); !status.ok()) return status;
  entries->clear();
  return absl::OkStatus();
}

absl::Status LogWriter::Finish() {
  // A nonzero `pass` means that a compaction or repair wrote the segment. No more batches follow, so add the final
  // entry to the time index. Kafka reads a closed segment's largest timestamp from that entry, and uses the timestamp
  // for retention (K-L23).
  if (options_.pass != 0 && file_ != nullptr) AddTimeEntry();
  if (absl::Status status = FlushLog(); !status.ok()) return status;
  return FlushIndexes();
}

absl::Status LogWriter::MakeIndexes() {
  const absl::StatusOr<File*> index = OpenIndex(kIndexSuffix);
  if (!index.ok()) return index.status();
  return OpenIndex(kTimeIndexSuffix).status();
}

void LogWriter::RemoveAll() {
  written_.clear();
  file_ = nullptr;
  // Ignore a failed removal. A later cleanup of the directory deletes the files that belong to no segment.
  for (; !log_.empty(); log_.pop_back()) {
    for (absl::string_view suffix : {kLogSuffix, kIndexSuffix, kTimeIndexSuffix}) {
      options_.files->Remove(PathOf(suffix)).IgnoreError();
    }
  }
}

void LogWriter::CloseOtherFiles() {
  std::erase_if(written_, [this](const std::unique_ptr<File>& file) { return file.get() != file_; });
}

void LogWriter::SetLimits(const SegmentLimits& limits, int64_t now_ms) {
  options_.limits = limits;
  options_.now_ms = now_ms;
}

absl::Status LogWriter::StartDirectIo(DirectIoQueue* queue) {
  absl::StatusOr<std::unique_ptr<DirectIoAppender>> appender =
      DirectIoAppender::Attach(queue, file_, log_.back().bytes, /*allocates_ahead=*/true);
  if (!appender.ok()) return appender.status();
  direct_io_ = *std::move(appender);
  return absl::OkStatus();
}

absl::Status LogWriter::StopDirectIo() {
  if (!uses_direct_io()) return absl::OkStatus();
  if (!has_old_bytes()) return std::exchange(direct_io_, nullptr)->Detach();
  const uint64_t bytes = direct_io_->end();
  absl::Status status = std::exchange(direct_io_, nullptr)->DetachWithoutTruncating();
  const auto active = std::ranges::find(written_, std::exchange(file_, nullptr), &std::unique_ptr<File>::get);
  options_.truncate_later(std::move(*active), bytes);
  written_.erase(active);
  return status;
}

absl::Status LogWriter::SyncFiles() {
  for (const std::unique_ptr<File>& file : written_) {
    if (absl::Status status = file->Sync(); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status LogWriter::SyncEach() {
  if (absl::Status status = SyncFiles(); !status.ok()) return status;
  const absl::StatusOr<std::unique_ptr<File>> metadata =
      options_.files->Open(JoinPath(options_.directory, kPartitionMetadataName), OpenMode::kReadWrite);
  if (!metadata.ok()) return metadata.status();
  if (absl::Status status = (*metadata)->Sync(); !status.ok()) return status;
  return options_.files->SyncDirectory(options_.directory);
}

absl::Status LogWriter::CheckWritten() {
  for (const std::unique_ptr<File>& file : written_) {
    if (absl::Status status = file->StartWriteOut(0, 0); !status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace quorate::journal
