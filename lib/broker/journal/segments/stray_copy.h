// File: broker/journal/segments/stray_copy.h
//
// Writes a range of a partition's batches to a stray directory, from which an operator can import them. The directory
// gets its name only when it is complete. The partition's next copy removes what a crash has left.
//
// Only one thread at a time may use each object. The methods block.
#ifndef QUORATE_BROKER_JOURNAL_SEGMENTS_STRAY_COPY_H_
#define QUORATE_BROKER_JOURNAL_SEGMENTS_STRAY_COPY_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/buffer_slice.h"
#include "broker/journal/journal.h"
#include "broker/journal/segments/partition_directories.h"
#include "quorate/file_system.h"

namespace quorate::journal {

class StrayCopy {
 public:
  // `path` is the data directory. `files` must outlive this object.
  StrayCopy(FileSystem* files, const std::string& path, PartitionKey key, std::string topic, OffsetRange range);

  [[nodiscard]] const PartitionKey& key() const { return key_; }
  [[nodiscard]] Offset next() const { return rest_.begin; }
  [[nodiscard]] bool is_complete() const { return rest_.begin >= rest_.end; }

  // Moves next() out of these sorted ranges.
  void Skip(const std::vector<OffsetRange>& damaged);
  // Takes the result of a read at next().
  absl::Status Append(const std::vector<BufferSlice>& batches);
  // Makes the copy durable, and returns its path.
  absl::StatusOr<std::string> Finish();
  // Removes an unfinished copy.
  absl::Status Discard();

 private:
  absl::Status BeginSegment(Offset base);

  FileSystem* const files_;
  const PartitionDirectories directories_;
  const PartitionKey key_;
  const std::string topic_;
  const std::string draft_;  // the directory's path until Finish
  OffsetRange rest_;
  std::unique_ptr<File> segment_;
  uint64_t segment_bytes_ = 0;
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_SEGMENTS_STRAY_COPY_H_
