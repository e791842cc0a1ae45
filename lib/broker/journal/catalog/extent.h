// File: broker/journal/catalog/extent.h
//
// The journal is the write-ahead log that all partitions share. Its entries are called frames. An append normally puts
// its batches into a frame. A large append can instead put them straight into the partition's segment files. This is
// called a direct write (segments/direct_writer.h). After a direct write, the journal gets a frame with only an extent.
// An extent describes the batches and says where they are.
//
// This file defines the extent, and the check that recovery runs on extents.
#ifndef QUORATE_BROKER_JOURNAL_CATALOG_EXTENT_H_
#define QUORATE_BROKER_JOURNAL_CATALOG_EXTENT_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/container/inlined_vector.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "broker/batches/record_batch.h"
#include "broker/journal/catalog/partition_log.h"
#include "broker/journal/segments/log_segment.h"
#include "quorate/file_system.h"

namespace quorate::journal {

struct Extent {
  // True if the batches were durable before the frame was written. Always true if the batches span several segments,
  // because a direct write syncs its batches whenever it starts a new segment.
  bool is_synced = false;
  // True for the first extent after a partition switches to direct writes. In that extent, `segments` lists all of the
  // partition's segments. The full list is needed because the switch copies older batches from the journal into the
  // segments, and no other frame records the result.
  bool is_first = false;
  uint32_t checksum = 0;  // see ExtendExtentChecksum
  BatchesSummary batches;
  // Describes segments as they are after the direct write. The list normally begins with the segment that was active
  // before the write. Any new segments follow.
  absl::InlinedVector<LogSegment, 1> segments;

  [[nodiscard]] bool IsInOneSegment() const { return segments.back().base <= batches.first; }
};

// Adds the batch's first bytes to `checksum`, up to and including the CRC field. The remaining bytes aren't needed,
// because the batch's own CRC covers them.
uint32_t ExtendExtentChecksum(uint32_t checksum, const wire::Batch& batch);

std::string EncodeExtent(const Extent& extent);
std::optional<Extent> DecodeExtent(absl::string_view bytes);  // returns nullopt if the bytes are malformed

// Compares extents with their segments during recovery. The methods block. Only one thread at a time may call them.
class ExtentVerifier {
 public:
  explicit ExtentVerifier(FileSystem* files) : files_(files) {}

  // Checks that the extent's segment in `directory` holds the batches, and fails with kCorruption if not.
  // extent.IsInOneSegment() must be true.
  //
  // If `rewrites` is true, Verify also writes the intact batches to the file again. The reason is that a failed sync
  // can leave batches in the page cache but not on the disk (F-D09).
  absl::Status Verify(const std::string& directory, const Extent& extent, bool rewrites);
  // Syncs the batches that Verify has rewritten.
  absl::Status Sync();

 private:
  FileSystem* const files_;
  std::map<std::string, std::unique_ptr<File>> rewritten_;  // the files that Sync() must sync, keyed by path
  std::string bytes_;
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_CATALOG_EXTENT_H_
