#include "broker/journal/move/log_draft.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/segments/partition_directories.h"

namespace quorate::journal {

absl::Status RemoveLogDraft(FileSystem* files, const std::string& data_directory) {
  return PartitionDirectories(files, data_directory).RemoveWhole(JoinPath(data_directory, kMoveDraftName));
}

absl::Status LogDraft::StartOver(Offset start) {
  LogWriter::Options options;
  options.files = files_;
  options.directory = JoinPath(data_directory_, kMoveDraftName);
  options.pass = kImportPass;
  writer_ = std::make_unique<LogWriter>(options, std::vector<LogSegment>());
  next_ = start;
  bytes_ = 0;
  if (absl::Status status = RemoveLogDraft(files_, data_directory_); !status.ok()) return status;
  return files_->CreateDirectories(options.directory);
}

absl::Status LogDraft::Append(const LogExcerpt& excerpt, SegmentLimits limits, AppendTime now) {
  if (excerpt.starts_over) return StartOver(excerpt.start);
  if (excerpt.batches.empty()) {
    next_ = excerpt.end;  // the log may end with a gap
    return absl::OkStatus();
  }
  std::vector<absl::string_view> parts;
  parts.reserve(excerpt.batches.size());
  for (const BufferSlice& slice : excerpt.batches) parts.push_back(slice.memory);
  const std::optional<BatchesSummary> summary = Summarize(parts);
  if (!summary.has_value()) return InvalidError("a read has returned incomplete batches");
  // Only the log's first batch may begin below the offset at which it was read.
  if (bytes_ > 0 && summary->first < next_) return LogChangedError();

  // The source's segments keep their bounds and ages, so that retention and compaction go on as before.
  const bool has_segment = excerpt.segment_base != kNoOffset;
  if (has_segment) {
    limits.segment_bytes = INT32_MAX;
    limits.segment_age = absl::InfiniteDuration();
    limits.index_interval_bytes = std::max(limits.index_interval_bytes, kIndexIntervalMin);
  }
  writer_->SetLimits(limits, now.wall_ms);
  writer_->SetAppendTime(has_segment ? excerpt.appended : now);
  absl::Status status;
  if (has_segment && (bytes_ == 0 || excerpt.segment_base >= next_))
    status = writer_->BeginSegment(std::min(std::max(excerpt.segment_base, next_), summary->first));
  for (const BufferSlice& slice : excerpt.batches) {
    if (status.ok()) status = writer_->Append(slice);
  }
  // The writer doesn't own the memory of a slice that is also a file range.
  if (status.ok()) status = writer_->FlushLog();
  next_ = summary->last + 1;
  bytes_ += summary->bytes;
  return status;
}

absl::Status LogDraft::Sync() { return writer_->SyncFiles(); }

absl::StatusOr<CopiedLog> LogDraft::Finish(const FinalState& state) {
  if (absl::Status status = writer_->Finish(); !status.ok()) return status;
  if (absl::Status status = Sync(); !status.ok()) return status;
  CopiedLog log;
  log.directory = JoinPath(data_directory_, kMoveDraftName);
  log.start = state.start;
  log.committed = state.high_watermark;
  log.end = state.end;
  log.epochs = state.epochs;
  // Retention may have passed some segments since they were copied. The settler deletes their files.
  const std::vector<LogSegment>& written = writer_->segments();
  for (size_t i = 0; i < written.size(); ++i) {
    if ((i + 1 < written.size() ? written[i + 1].base : state.end) <= state.start) continue;
    log.segments.push_back(written[i]);
    log.segments.back().pass = kImportPass;
  }
  writer_.reset();
  return log;
}

}  // namespace quorate::journal
