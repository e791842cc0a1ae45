#include "storage/log_surgery.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/descriptor_wait.h"
#include "base/file_errors.h"
#include "base/invariant.h"
#include "quorate/status.h"
#include "storage/layout.h"
#include "storage/refusal.h"
#include "storage/segment.h"

namespace quorate::storage {
namespace {

constexpr absl::Duration kPauseForReaders = absl::Milliseconds(20);

absl::Status WriteCheckpoint(RecoveredLog* log) {
  return log->checkpoint_file.Write(EncodeCheckpoint(log->checkpoint));
}

// In both slots, so that the loss of one can't bring back what was before.
absl::Status WriteCheckpointTwice(RecoveredLog* log) {
  if (absl::Status status = WriteCheckpoint(log); !status.ok()) return status;
  return log->checkpoint_file.Mirror();
}

}  // namespace

size_t SegmentBefore(const RecoveredLog& log, Offset offset) {
  size_t index = log.segments.size() - 1;
  while (index > 0 && log.segments[index]->base() >= offset) --index;
  return index;
}

absl::StatusOr<LogBoundary> FindInLog(const RecoveredLog& log, Offset new_end) {
  const Offset start = log.checkpoint.log_start.end;
  const Offset end = log.end.position.end;
  if (new_end < start || new_end > end) {
    return Refuse(absl::StrCat("the log can't be cut at offset ", new_end.value(), ": it reaches from ", start.value(),
                               " to ", end.value()));
  }
  LogBoundary out;
  out.segment = SegmentBefore(log, new_end);
  absl::StatusOr<Segment::Boundary> at = log.segments[out.segment]->FindBoundary(new_end);
  if (!at.ok()) return at.status();
  out.at = *at;
  return out;
}

absl::Status TruncateLog(const LogPlace& place, const LogBoundary& boundary, RecoveredLog* log) {
  auto& segments = log->segments;
  log->checkpoint.durable_end = boundary.at.chain.position.end;
  log->checkpoint.truncating = boundary.at.chain.position.end;
  absl::Status status = WriteCheckpoint(log);
  while (status.ok() && segments.size() > boundary.segment + 1) {
    const std::string path = segments.back()->path();
    segments.pop_back();
    status = place.files->Remove(path);
    if (status.ok()) status = place.files->SyncDirectory(place.directory);
  }
  QUORATE_INVARIANT(!status.ok() || boundary.at.chain.position.end >= segments.back()->base(),
                    "cut=", boundary.at.chain.position.end.value(), " segment=", segments.back()->base().value());
  if (status.ok()) status = segments.back()->CutAt(boundary.at);
  log->checkpoint.truncating = std::nullopt;
  if (status.ok()) status = WriteCheckpointTwice(log);
  log->end = boundary.at.chain;
  return status;
}

absl::Status CheckTrim(const RecoveredLog& log, LogPosition start) {
  const NoDescriptorWait fails_at_once;
  const absl::StatusOr<LogBoundary> boundary = FindInLog(log, start.end);
  // Damage must not keep a snapshot from replacing it, and appends must not wait for a descriptor.
  if (ReasonOf(boundary.status()) == Reason::kCorruption || IsOutOfDescriptors(boundary.status()))
    return absl::OkStatus();
  if (!boundary.ok()) return boundary.status();
  const Epoch epoch = boundary->at.chain.position.epoch;
  if (epoch == start.epoch) return absl::OkStatus();
  return Refuse(absl::StrCat("the log can't start at offset ", start.end.value(), " behind epoch ", start.epoch.value(),
                             ": the record before it is of epoch ", epoch.value()));
}

absl::StatusOr<std::vector<TrimmedSegment>> TrimLog(LogPosition start, RecoveredLog* log) {
  log->checkpoint.log_start = start;
  log->checkpoint.durable_end = log->end.position.end;
  absl::Status status = WriteCheckpointTwice(log);
  if (!status.ok()) return status;
  auto& segments = log->segments;
  std::vector<TrimmedSegment> leftovers;
  while (leftovers.size() + 1 < segments.size() && segments[leftovers.size() + 1]->base() <= start.end) {
    const Segment& segment = *segments[leftovers.size()];
    leftovers.push_back({segment.path(), segment.base(), segment.file(),
                         std::max(segment.capacity(), segment.end_position()), segment.file()->mask().has_value()});
  }
  // What is removed lies below the new start, whole; the last segment is being written to.
  if (!QUORATE_INVARIANT(
          leftovers.empty() || (leftovers.size() < segments.size() && segments[leftovers.size()]->base() <= start.end),
          "removed=", leftovers.size(), " of=", segments.size(), " start=", start.end.value())) {
    return std::vector<TrimmedSegment>();
  }
  // Closed before they are removed, so that it is the removal which frees the blocks, and not the close, here.
  segments.erase(segments.begin(), segments.begin() + static_cast<ptrdiff_t>(leftovers.size()));
  return leftovers;
}

absl::Status ResetLog(const LogPlace& place, LogPosition start, RecoveredLog* log) {
  log->checkpoint.resetting = start;
  if (absl::Status status = WriteCheckpointTwice(log); !status.ok()) return status;
  std::vector<Offset> bases;
  for (const auto& segment : log->segments) bases.push_back(segment->base());
  log->segments.clear();
  absl::StatusOr<std::unique_ptr<Segment>> segment = ReplaceSegments(place, bases, start);
  if (!segment.ok()) return segment.status();
  log->segments.push_back(*std::move(segment));
  log->end = ChainEnd{start, 0};
  log->checkpoint = LogCheckpoint{start, start.end, std::nullopt, std::nullopt, log->checkpoint.mask_key};
  return WriteCheckpointTwice(log);
}

absl::StatusOr<std::unique_ptr<Segment>> ReplaceSegments(const LogPlace& place, const std::vector<Offset>& bases,
                                                         LogPosition start) {
  for (auto base = bases.rbegin(); base != bases.rend(); ++base) {
    const std::string path = JoinPath(place.directory, SegmentName(*base));
    if (absl::Status status = place.files->Remove(path); !status.ok()) return status;
  }
  // Before the new one is there: it may have the name of an old one.
  if (absl::Status status = place.files->SyncDirectory(place.directory); !status.ok()) return status;
  const ChainEnd chain{start, 0};
  const uint64_t capacity = std::min(place.segment_bytes, kQuickCapacityBytes);
  const SegmentHeader header{place.cluster_id, place.directory_id, chain};
  absl::StatusOr<std::unique_ptr<File>> file =
      MakeSegmentFile(place.files, place.directory, header, "", capacity, nullptr);
  if (!file.ok()) return file.status();
  return std::make_unique<Segment>(place.open_segments, JoinPath(place.directory, SegmentName(start.end)),
                                   *std::move(file), header, capacity);
}

void SegmentRemover::Add(std::vector<TrimmedSegment> segments) {
  const size_t count = segments.size();
  {
    std::lock_guard<std::mutex> lock(mutex_);
    for (TrimmedSegment& segment : segments) trimmed_.push_back(std::move(segment));
  }
  for (size_t i = 0; i < count; ++i) executor_->Post([this] { Work(); });
}

void SegmentRemover::Work() {
  if (RemoveOne(/*may_keep=*/true)) return;
  std::lock_guard<std::mutex> lock(mutex_);
  if (!trimmed_.empty()) executor_->PostAt(clock_->Now() + kPauseForReaders, [this] { Work(); });
}

void SegmentRemover::Finish() {
  while (RemoveOne(/*may_keep=*/false)) {
  }
  std::lock_guard<std::mutex> removing(removing_);
  for (const Offset base : std::exchange(spares_, {})) Remove(SparePath(base));
}

bool SegmentRemover::RemoveOne(bool may_keep) {
  std::lock_guard<std::mutex> removing(removing_);
  TrimmedSegment segment;
  {
    std::lock_guard<std::mutex> lock(mutex_);
    const auto is_unread = [](const TrimmedSegment& each) { return each.readers.expired(); };
    const auto unread = std::find_if(trimmed_.begin(), trimmed_.end(), is_unread);
    if (unread == trimmed_.end()) return false;
    segment = std::move(*unread);
    trimmed_.erase(unread);
  }
  if (!may_keep || !KeepAsSpare(segment)) Remove(segment.path);
  return true;
}

bool SegmentRemover::KeepAsSpare(const TrimmedSegment& segment) {
  FileSystem& files = *place_.files;
  if (!segment.is_masked || segment.bytes != place_.segment_bytes) return false;
  if (spares_.size() == kSparesMax || !files.IsOnlyName(segment.path)) return false;
  if (files.FreeBytes(place_.directory).value_or(0) < kFreeSegmentsForSpare * place_.segment_bytes) return false;
  if (!files.Rename(segment.path, SparePath(segment.base)).ok()) return false;
  spares_.push_back(segment.base);
  executor_->PostAt(clock_->Now() + kSpareTime, [this, base = segment.base] {
    std::lock_guard<std::mutex> removing(removing_);
    if (std::erase(spares_, base) > 0) Remove(SparePath(base));
  });
  return true;
}

std::optional<Offset> SegmentRemover::TakeSpare(const std::string& path) {
  std::lock_guard<std::mutex> removing(removing_);
  if (spares_.empty()) return std::nullopt;
  const Offset base = spares_.front();
  spares_.pop_front();
  if (place_.files->Rename(SparePath(base), path).ok()) return base;
  Remove(SparePath(base));
  return std::nullopt;
}

void SegmentRemover::Remove(const std::string& path) const {
  if (absl::Status status = place_.files->Remove(path); !status.ok()) {
    place_.log_sink->Write(
        LogLevel::kWarning, "storage",
        absl::StrCat("event=segment_removal_failed file=", path, " error=\"", status.message(), "\""));
  }
}

std::string SegmentRemover::SparePath(Offset base) const {
  return JoinPath(place_.directory, absl::StrCat(SegmentName(base), kSpareSegmentSuffix));
}

}  // namespace quorate::storage
