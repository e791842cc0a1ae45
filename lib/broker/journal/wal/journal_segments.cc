#include "broker/journal/wal/journal_segments.h"

#include <algorithm>
#include <utility>

#include "base/file_errors.h"
#include "base/hard_links.h"
#include "base/invariant.h"
#include "broker/journal/file_names.h"
#include "broker/journal/free_space.h"

namespace quorate::journal {
namespace {

bool HoldsAny(const JournalSegment& segment, const std::vector<uint64_t>& positions) {
  const auto next = std::lower_bound(positions.begin(), positions.end(), segment.position);
  return next != positions.end() && *next < segment.end();
}

}  // namespace

void JournalSegments::SetLimits(uint64_t segment_bytes, uint64_t journal_bytes) {
  segment_bytes_ = segment_bytes;
  journal_bytes_ = journal_bytes;
}

void JournalSegments::AddUsed(JournalSegment segment) {
  const MutexLock lock(mutex_);
  QUORATE_INVARIANT(used_.empty() || segment.position >= used_.back().end(), "position=", segment.position,
                    " after=", used_.back().end());
  used_bytes_ += segment.capacity;
  used_.push_back(std::move(segment));
}

void JournalSegments::AddFree(JournalSegment segment) {
  const MutexLock lock(mutex_);
  free_.push_back(std::move(segment));
}

std::optional<JournalSegment> JournalSegments::TakeFree() {
  const MutexLock lock(mutex_);
  if (free_.empty()) return std::nullopt;
  JournalSegment segment = std::move(free_.back());
  free_.pop_back();
  return segment;
}

absl::StatusOr<JournalSegment> JournalSegments::Begin(uint64_t position, uint64_t bytes) {
  JournalSegment next;
  next.position = position;
  next.generation = generation_;
  next.capacity = std::max(segment_bytes_, bytes);
  next.path = JoinPath(directory_, SegmentName(position));
  while (next.file == nullptr) {
    std::optional<JournalSegment> old = TakeFree();
    if (!old.has_value()) break;
    // Delete the file instead of reusing it if a reader still has it open, if it has the wrong size, if Retire() has
    // marked it for deletion, or if a backup shares it.
    const bool useless =
        old->file.use_count() > 1 || old->capacity != next.capacity || IsRetired(*old) || IsLinked(files_, old->path);
    absl::Status status = absl::OkStatus();
    if (useless) {
      status = files_->Remove(old->path);
    } else if (old->path != next.path) {
      status = files_->Rename(old->path, next.path);
    }
    if (IsMissingFile(status)) continue;
    if (!status.ok()) {
      AddFree(*std::move(old));
      return ExplainFull(files_, directory_, 0, std::move(status));
    }
    if (useless) continue;
    const absl::StatusOr<uint64_t> size = old->file->Size();
    if (!size.ok()) return size.status();
    next.filled = *size;
    next.generation = old->generation;
    next.file = std::move(old->file);
  }
  if (next.file == nullptr) {
    absl::StatusOr<std::unique_ptr<File>> file = files_->Open(next.path, OpenMode::kCreate);
    if (!file.ok()) return ExplainFull(files_, directory_, 0, file.status());
    next.file = *std::move(file);
  }
  next.file->CopyOnWrite(next.path);
  // Sync the directory before the first write. Otherwise a crash could lose the file's new name, and recovery wouldn't
  // find the data in the file.
  if (absl::Status status = files_->SyncDirectory(directory_); !status.ok()) {
    if (!IsOutOfDescriptors(status)) return status;
    AddFree(std::move(next));  // the next call of Begin reuses the file
    return ExplainFull(files_, directory_, 0, std::move(status));
  }
  AddUsed(next);
  return next;
}

void JournalSegments::Release(uint64_t position, const std::vector<uint64_t>& pinned) {
  const MutexLock lock(mutex_);
  for (size_t i = 0; i + 1 < used_.size() && used_[i].end() <= position;) {
    if (HoldsAny(used_[i], pinned)) {
      ++i;
      continue;
    }
    used_bytes_ -= used_[i].capacity;
    free_.push_back(std::move(used_[i]));
    used_.erase(used_.begin() + static_cast<ptrdiff_t>(i));
  }
}

bool JournalSegments::CanRelease(uint64_t position, const std::vector<uint64_t>& pinned) const {
  const MutexLock lock(mutex_);
  for (size_t i = 0; i + 1 < used_.size() && used_[i].end() <= position; ++i) {
    if (!HoldsAny(used_[i], pinned)) return true;
  }
  return false;
}

uint64_t JournalSegments::PinnedBytes(const std::vector<uint64_t>& pinned) const {
  const MutexLock lock(mutex_);
  uint64_t bytes = 0;
  for (const JournalSegment& segment : used_) bytes += HoldsAny(segment, pinned) ? segment.capacity : 0;
  return bytes;
}

void JournalSegments::RemoveSurplus() {
  std::vector<JournalSegment> surplus;
  {
    const MutexLock lock(mutex_);
    uint64_t bytes = used_bytes_;
    for (JournalSegment& segment : std::exchange(free_, {})) {
      // Keep a free file whose position lies beyond the used segments. Files are named after their position, so a
      // concurrent Begin() may give the same name to a new segment. Removing that name could delete the new segment.
      const bool is_ahead = used_.empty() || segment.position >= used_.back().end();
      const bool fits = segment.capacity == segment_bytes_ && bytes + segment.capacity <= journal_bytes_;
      const bool stays = is_ahead || (fits && !IsRetired(segment));
      if (stays) bytes += segment.capacity;
      (stays ? free_ : surplus).push_back(std::move(segment));
    }
  }
  // If a removal fails, the next startup finds the file and tries again.
  for (const JournalSegment& segment : surplus) files_->Remove(segment.path).IgnoreError();
}

std::optional<JournalSegment> JournalSegments::Find(uint64_t position) const {
  const MutexLock lock(mutex_);
  const auto next =
      std::upper_bound(used_.begin(), used_.end(), position,
                       [](uint64_t value, const JournalSegment& segment) { return value < segment.position; });
  if (next == used_.begin() || position >= std::prev(next)->end()) return std::nullopt;
  return *std::prev(next);
}

uint64_t JournalSegments::BytesBelow(uint64_t position) const {
  const MutexLock lock(mutex_);
  uint64_t bytes = 0;
  for (const JournalSegment& segment : used_) {
    bytes += std::clamp(position, segment.position, segment.end()) - segment.position;
  }
  return bytes;
}

size_t JournalSegments::file_count() const {
  const MutexLock lock(mutex_);
  return used_.size() + free_.size();
}

bool JournalSegments::UsesRetired() const {
  const MutexLock lock(mutex_);
  return std::any_of(used_.begin(), used_.end(), [this](const JournalSegment& segment) { return IsRetired(segment); });
}

bool JournalSegments::IsLastRetired() const {
  const MutexLock lock(mutex_);
  return !used_.empty() && IsRetired(used_.back());
}

}  // namespace quorate::journal
