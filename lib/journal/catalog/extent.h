// File: journal/catalog/extent.h
//
// Large appends can bypass the journal (the shared write-ahead log) and go straight to their partition's segments
// (segments/direct_writer.h). The journal then gets only an `extent` frame, which describes the batches. This file
// defines that frame's body, and the check that recovery runs on it.
#ifndef QUORATE_JOURNAL_CATALOG_EXTENT_H_
#define QUORATE_JOURNAL_CATALOG_EXTENT_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/container/inlined_vector.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "journal/catalog/partition_log.h"
#include "journal/segments/log_segment.h"
#include "quorate/file_system.h"
#include "wire/record_batch.h"

namespace quorate::journal {

struct Extent {
  // True if the batches were durable before the frame was written. This is always true if the write started a new
  // segment. So if the flag is false, the batches are all in one segment, the last of `segments`.
  bool is_synced = false;
  // True for the first extent after a partition switches from the journal to direct writes. During the switch, the
  // partition's older batches were copied from the journal to the segments. No other frame records that copy, so in
  // this extent `segments` lists all of the partition's segments.
  bool is_first = false;
  uint32_t checksum = 0;  // see ExtendExtentChecksum
  BatchesSummary batches;
  // The segments' state after the write: the previously active segment, and any new segments that the write started.
  absl::InlinedVector<LogSegment, 1> segments;

  [[nodiscard]] bool IsInOneSegment() const { return segments.back().base <= batches.first; }
};

// Extends `checksum` with the batch's header, up to and including the CRC field. That CRC covers the rest of the batch.
uint32_t ExtendExtentChecksum(uint32_t checksum, const wire::Batch& batch);

std::string EncodeExtent(const Extent& extent);
std::optional<Extent> DecodeExtent(absl::string_view bytes);  // returns nullopt if the bytes are malformed

// Compares extents with their segments during recovery. Calls block, and only one thread at a time may make them.
class ExtentVerifier {
 public:
  explicit ExtentVerifier(FileSystem* files) : files_(files) {}

  // Checks that the segment in `directory` holds the extent's batches, and fails with kCorruption if not. Requires
  // extent.IsInOneSegment(). If `rewrites` is set, Verify also writes the intact batches to the file again. That is
  // needed after a failed sync, when the batches may be in the page cache but not on the disk (F-D09).
  absl::Status Verify(const std::string& directory, const Extent& extent, bool rewrites);
  // Makes the rewritten batches durable.
  absl::Status Sync();

 private:
  FileSystem* const files_;
  std::map<std::string, std::unique_ptr<File>> rewritten_;  // the files that Sync() must sync, keyed by path
  std::string bytes_;
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_CATALOG_EXTENT_H_
