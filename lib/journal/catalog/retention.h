// File: journal/catalog/retention.h
//
// Retention: finds the segments of a partition that exceed its age or size limit (K-L33, K-L34).
//
// Pure function; any thread.
#ifndef QUORATE_JOURNAL_CATALOG_RETENTION_H_
#define QUORATE_JOURNAL_CATALOG_RETENTION_H_

#include <cstdint>

#include "journal/catalog/partition_log.h"
#include "journal/journal.h"

namespace quorate::journal {

// The log start offset after the oldest segments beyond `limits` are dropped: whole segments, oldest first, up to the
// first one that must stay, and only below the high watermark.
Offset StartAfterRetention(const PartitionLog& log, const RetentionLimits& limits, Offset high_watermark,
                           int64_t now_ms);

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_CATALOG_RETENTION_H_
