#include "broker/journal/segments/stray_copy.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/journal/catalog/catalog.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"

namespace quorate::journal {

StrayCopy::StrayCopy(FileSystem* files, const std::string& path, PartitionKey key, std::string topic, OffsetRange range)
    : files_(files),
      directories_(files, path),
      key_(key),
      topic_(std::move(topic)),
      draft_(JoinPath(path, absl::StrCat("quorate-tail.", key.topic.ToString(), ".", key.partition, ".tmp"))),
      rest_(range) {}

void StrayCopy::Skip(const std::vector<OffsetRange>& damaged) {
  for (const OffsetRange& range : damaged) {
    if (range.begin <= rest_.begin) rest_.begin = std::max(rest_.begin, range.end);
  }
}

absl::Status StrayCopy::Append(const std::vector<BufferSlice>& batches) {
  constexpr uint64_t kSegmentBytes = 64u << 20;  // bounds the duration of one sync
  if (batches.empty()) rest_.begin = rest_.end;  // the log ends with a gap
  for (const BufferSlice& slice : batches) {
    const std::optional<BatchesSummary> summary = Summarize({slice.memory});
    if (!summary.has_value()) return InvalidError("a read has returned incomplete batches");
    if (segment_ == nullptr || segment_bytes_ >= kSegmentBytes) {
      if (absl::Status status = BeginSegment(summary->first); !status.ok()) return status;
    }
    if (absl::Status status = segment_->WriteAt(segment_bytes_, {slice.memory}); !status.ok()) return status;
    segment_bytes_ += slice.memory.size();
    rest_.begin = summary->last + 1;
  }
  return absl::OkStatus();
}

absl::Status StrayCopy::BeginSegment(Offset base) {
  absl::Status status = segment_ == nullptr ? Discard() : segment_->Sync();
  if (status.ok()) status = files_->CreateDirectories(draft_);
  if (!status.ok()) return status;
  absl::StatusOr<std::unique_ptr<File>> file =
      files_->Open(JoinPath(draft_, OffsetFileName(base, kLogSuffix)), OpenMode::kCreate);
  if (!file.ok()) return file.status();
  segment_ = *std::move(file);
  segment_bytes_ = 0;
  return absl::OkStatus();
}

absl::StatusOr<std::string> StrayCopy::Finish() {
  absl::Status status = segment_ == nullptr ? BeginSegment(rest_.end) : absl::OkStatus();
  if (status.ok()) status = segment_->Sync();
  if (status.ok()) status = files_->SyncDirectory(draft_);
  if (!status.ok()) return status;
  return directories_.RenameToStray(draft_, key_, topic_);
}

absl::Status StrayCopy::Discard() {
  segment_.reset();
  return directories_.RemoveWhole(draft_);
}

}  // namespace quorate::journal
