#include "storage/segment_file.h"

#include <algorithm>

#include "base/descriptor_wait.h"
#include "base/file_errors.h"
#include "base/hard_links.h"
#include "storage/layout.h"

namespace quorate::storage {

absl::StatusOr<std::unique_ptr<File>> OpenSegments::Open(const std::string& path) {
  absl::StatusOr<std::unique_ptr<File>> file;
  do {
    const NoDescriptorWait fails_at_once;
    file = OpenUnshared(files_, path, OpenMode::kReadWrite);
  } while (IsOutOfDescriptors(file.status()) && CloseOldest());
  if (IsOutOfDescriptors(file.status())) file = OpenUnshared(files_, path, OpenMode::kReadWrite);  // this one may wait
  // A directory that was moved away or unmounted may come back, so no repair may give its records up.
  if (IsMissingFile(file.status()) && files_->Exists(JoinPath(directory_, kCheckpointName)).value_or(false)) {
    return CorruptionError(path, "the file is missing");
  }
  return file;
}

void OpenSegments::Keep(const std::shared_ptr<File>& file) {
  std::shared_ptr<File> oldest;  // closes after the lock's release
  const MutexLock lock(mutex_);
  if (const auto known = std::find(recent_.begin(), recent_.end(), file); known != recent_.end()) {
    return recent_.splice(recent_.begin(), recent_, known);
  }
  recent_.push_front(file);
  if (recent_.size() <= kMax) return;
  oldest = std::move(recent_.back());
  recent_.pop_back();
}

void OpenSegments::Forget(const std::shared_ptr<File>& file) {
  const MutexLock lock(mutex_);
  recent_.remove(file);
}

bool OpenSegments::CloseOldest() {
  std::shared_ptr<File> oldest;  // closes after the lock's release
  const MutexLock lock(mutex_);
  if (recent_.empty()) return false;
  oldest = std::move(recent_.back());
  recent_.pop_back();
  return true;
}

SegmentFile::~SegmentFile() {
  if (const std::shared_ptr<File> file = IfOpen()) open_segments_->Forget(file);
}

std::shared_ptr<File> SegmentFile::IfOpen() const {
  const MutexLock lock(mutex_);
  return file_.lock();
}

absl::StatusOr<std::shared_ptr<File>> SegmentFile::Open() const {
  std::shared_ptr<File> file = IfOpen();
  if (file == nullptr) {
    absl::StatusOr<std::unique_ptr<File>> opened = open_segments_->Open(path_);
    if (!opened.ok()) return opened.status();
    const MutexLock lock(mutex_);
    file = file_.lock();  // another reader may have been quicker
    if (file == nullptr) file_ = file = *std::move(opened);
  }
  open_segments_->Keep(file);
  return file;
}

absl::Status SegmentFile::ReadAt(uint64_t position, size_t length, std::string* out) const {
  const absl::StatusOr<std::shared_ptr<File>> file = Open();
  absl::Status status = file.ok() ? (*file)->ReadAt(position, length, out) : file.status();
  if (status.ok() && mask_.has_value()) mask_->Unmask(position, out);
  return status;
}

}  // namespace quorate::storage
