// File: storage/segment_file.h
//
// Bounds the descriptors of a log, however long it is. Only the segment that is written to keeps its file open. The
// others share a few descriptors, and a read opens its file again if need be.
//
// That can fail for lack of descriptors (F-P09). The error then satisfies IsOutOfDescriptors, says nothing about the
// log, and the caller tries again later. A file that has vanished from an intact directory is damage.
//
// Thread-safe.
#ifndef QUORATE_STORAGE_SEGMENT_FILE_H_
#define QUORATE_STORAGE_SEGMENT_FILE_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/mutex.h"
#include "quorate/file_system.h"
#include "storage/segment_mask.h"

namespace quorate::storage {

// Keeps the most recently used segments of one log open.
class OpenSegments {
 public:
  static constexpr size_t kMax = 8;

  // `files` outlives this object.
  OpenSegments(FileSystem* files, std::string directory) : files_(files), directory_(std::move(directory)) {}

  // Opens the file. In a shortage of descriptors, it closes the other segments before it waits
  // (base/descriptor_wait.h).
  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path);
  // Makes `file` the most recently used one.
  void Keep(const std::shared_ptr<File>& file);
  void Forget(const std::shared_ptr<File>& file);

 private:
  bool CloseOldest();

  FileSystem* const files_;
  const std::string directory_;
  Mutex mutex_;
  std::list<std::shared_ptr<File>> recent_ QUORATE_GUARDED_BY(mutex_);  // the newest first
};

// A segment's file, open or not. A trimmed segment keeps its name until this object is destroyed (SegmentRemover).
class SegmentFile {
 public:
  SegmentFile(std::shared_ptr<OpenSegments> open_segments, std::string path, const std::optional<SegmentMask>& mask,
              const std::shared_ptr<File>& file)
      : open_segments_(std::move(open_segments)), path_(std::move(path)), mask_(mask), file_(file) {}
  ~SegmentFile();
  SegmentFile(const SegmentFile&) = delete;
  SegmentFile& operator=(const SegmentFile&) = delete;

  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] const std::optional<SegmentMask>& mask() const { return mask_; }
  // The file stays open while anybody holds the result, and further calls return the same object meanwhile.
  absl::StatusOr<std::shared_ptr<File>> Open() const;
  // Returns unmasked bytes.
  absl::Status ReadAt(uint64_t position, size_t length, std::string* out) const;

 private:
  [[nodiscard]] std::shared_ptr<File> IfOpen() const;

  const std::shared_ptr<OpenSegments> open_segments_;
  const std::string path_;
  const std::optional<SegmentMask> mask_;
  mutable Mutex mutex_;
  mutable std::weak_ptr<File> file_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::storage

#endif  // QUORATE_STORAGE_SEGMENT_FILE_H_
