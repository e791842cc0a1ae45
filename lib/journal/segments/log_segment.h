// File: journal/segments/log_segment.h
//
// One segment of a partition, as catalogs and changes describe it.
//
// Plain values; any thread.
#ifndef QUORATE_JOURNAL_SEGMENTS_LOG_SEGMENT_H_
#define QUORATE_JOURNAL_SEGMENTS_LOG_SEGMENT_H_

#include <cstdint>
#include <string>

#include "base/little_endian.h"
#include "quorate/types.h"

namespace quorate::journal {

// BASE.log, up to `bytes`. Anything after that in the file is ignored.
struct LogFile {
  Offset base;
  uint64_t bytes = 0;
  int64_t first_timestamp = -1;             // of its first batch
  int64_t max_timestamp = -1;               // of all batches; without timestamps: when the last one was written
  Offset max_timestamp_offset = kNoOffset;  // the last offset of the batch that has it; kNoOffset: no timestamps
  // The compaction that wrote it: it may be called BASE.log.PASS.cleaned until it is renamed. 0: it has its final name.
  uint64_t pass = 0;

  // ---- In memory only ----
  uint64_t unindexed = UINT64_MAX;  // bytes after the last index entry, if this incarnation knows
  // How many catalogs had been written when the segment was closed. Two catalogs later, both catalogs on disk know all
  // of it. UINT64_MAX: it is still active.
  uint64_t complete_at = UINT64_MAX;
};

void AppendLogFile(const LogFile& file, std::string* out);
LogFile TakeLogFile(ByteReader* reader);

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_SEGMENTS_LOG_SEGMENT_H_
