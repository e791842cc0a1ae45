#include "journal/catalog/retention.h"

#include "absl/time/time.h"
#include "base/invariant.h"

namespace quorate::journal {

Offset StartAfterRetention(const PartitionLog& log, const RetentionLimits& limits, Offset high_watermark,
                           int64_t now_ms) {
  uint64_t left = log.TotalBytes();
  Offset start = log.start;
  for (size_t i = 0; i < log.files.size(); ++i) {
    const LogFile& file = log.files[i];
    const bool too_old = limits.age != absl::InfiniteDuration() && file.max_timestamp >= 0 &&
                         now_ms - file.max_timestamp > absl::ToInt64Milliseconds(limits.age);
    const bool too_many = limits.bytes != UINT64_MAX && left - file.bytes >= limits.bytes;
    if ((!too_old && !too_many) || log.FileEnd(i) > high_watermark) break;
    QUORATE_INVARIANT(left >= file.bytes, "file=", file.bytes, " of=", left);
    left -= file.bytes;
    start = std::max(start, log.FileEnd(i));
  }
  // Uncommitted records are never deleted, however old they are.
  QUORATE_INVARIANT(start == log.start || start <= high_watermark, "start=", start.value(),
                    " high_watermark=", high_watermark.value());
  return start;
}

}  // namespace quorate::journal
