// File: journal/compaction/batch_cleaner.h
//
// Compacts one batch (K-L41 to K-L45). Offsets never change: a batch keeps its base offset and its last one, however
// many records it loses (K-L43). A batch that loses none stays byte for byte as it is, unless Kafka's Java client can't
// read its compression.
//
// Pure functions; any thread.
#ifndef QUORATE_JOURNAL_COMPACTION_BATCH_CLEANER_H_
#define QUORATE_JOURNAL_COMPACTION_BATCH_CLEANER_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "wire/record_batch.h"
#include "wire/records.h"

namespace quorate::journal {

enum class BatchFate { kAsItIs, kChanged, kGone };

struct CleaningTimes {
  int64_t now_ms = 0;
  int64_t delete_retention_ms = 0;  // how long a tombstone stays once a pass has met it
};

// Calls `visit` with each record and its offset. False: the records can't be read.
bool VisitRecords(const wire::Batch& batch, absl::FunctionRef<void(const wire::RecordView&, int64_t offset)> visit);

// Drops the records for which `is_newest` is false, and expired tombstones. `keep_empty`: the batch carries producer
// state, and stays even without records. A batch whose records can't be read stays as it is.
BatchFate CleanBatch(const wire::Batch& batch, absl::FunctionRef<bool(absl::string_view key, int64_t offset)> is_newest,
                     bool keep_empty, const CleaningTimes& times, std::string* out);
// The same for the marker of a transaction that has no records left.
BatchFate CleanMarker(const wire::Batch& marker, bool keep, const CleaningTimes& times, std::string* out);
// The batch without records.
std::string EmptyBatch(const wire::Batch& batch);

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_COMPACTION_BATCH_CLEANER_H_
