#include "broker/journal/move/source_log.h"

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "base/file_errors.h"
#include "broker/batches/record_batch.h"
#include "broker/journal/errors.h"

namespace quorate::journal {
namespace {

// A copy would lose the damaged bytes. With falling epochs, the copy's list of epochs would contradict its batches.
absl::Status CheckMovable(const PartitionKey& key, const PartitionLog* log) {
  if (log == nullptr) return UnknownPartitionError(key);
  if (log->epochs_fell) return InvalidError("the log's leader epochs decrease: reassign it to another broker instead");
  if (log->damage.empty()) return absl::OkStatus();
  return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                   absl::StrCat("the log is damaged: await its repair, or delete the damaged records. ", log->damage));
}

// The first two snapshots cover the deleted records, and a truncation normally stays above the high watermark. The
// snapshots in between would only shorten the replay after a deeper truncation.
bool IsWorthCopying(const PartitionLog& log, size_t snapshot) {
  return snapshot < 2 || snapshot + 1 == log.snapshots.size() ||
         log.snapshots[snapshot + 1].offset > log.high_watermark;
}

}  // namespace

absl::Status LogChangedError() {
  return MakeError(Reason::kOverloaded, Outcome::kNotApplied, "the log keeps changing under its copy");
}

absl::StatusOr<LogExcerpt> ReadLogExcerpt(SharedCatalog& catalog, LogReader& reader, size_t lane,
                                          const PartitionKey& key, Offset from, size_t max_bytes) {
  LogExcerpt excerpt;
  const absl::Status movable = catalog.With([&](Catalog& now) {
    PartitionLog* log = now.Find(key);
    if (absl::Status status = CheckMovable(key, log); !status.ok()) return status;
    excerpt.topic = log->topic;
    excerpt.start = log->start;
    excerpt.end = log->end;
    excerpt.log_bytes = log->TotalBytes();
    const Offset changed_from = std::exchange(log->changed_from, Offset(INT64_MAX));
    excerpt.starts_over = from < log->start || changed_from < from;
    return absl::OkStatus();
  });
  if (!movable.ok()) return movable;
  if (excerpt.starts_over) return excerpt;
  // A change from now on may spoil these batches. The next call then starts over.
  absl::StatusOr<std::vector<BufferSlice>> batches = reader.Read(lane, key, from, max_bytes);
  if (absl::IsInvalidArgument(batches.status())) return LogChangedError();
  if (!batches.ok()) return batches.status();
  excerpt.batches = *std::move(batches);
  if (excerpt.batches.empty()) return excerpt;
  const Offset first(wire::ReadBatchHeader(excerpt.batches.front().memory.data()).base_offset);
  catalog.With([&](const Catalog& now) {
    const PartitionLog* log = now.Find(key);
    if (log == nullptr || log->segments.empty() || first >= log->SegmentEnd(log->segments.size() - 1)) return;
    const LogSegment segment = log->BoundsAt(first).segment;
    excerpt.segment_base = segment.base;
    excerpt.appended = segment.appended;
  });
  return excerpt;
}

absl::StatusOr<FinalState> ReadFinalLogState(const SharedCatalog& catalog, const LogReader& reader,
                                             const PartitionKey& key, Offset copied_to) {
  const absl::StatusOr<PartitionLog> log = catalog.With([&](const Catalog& now) -> absl::StatusOr<PartitionLog> {
    const PartitionLog* found = now.Find(key);
    if (absl::Status status = CheckMovable(key, found); !status.ok()) return status;
    return *found;
  });
  if (!log.ok()) return log.status();
  // A compaction that is still running could finish, and other replicas would then rely on its result.
  if (log->end != copied_to || log->changed_from < copied_to || log->pass != 0) return LogChangedError();
  FinalState state{log->start, log->high_watermark, log->end, log->purged_to, log->epochs, {}};
  for (size_t i = 0; i < log->snapshots.size(); ++i) {
    if (!IsWorthCopying(*log, i)) continue;
    absl::StatusOr<std::string> snapshot = reader.ReadSnapshot(key, log->topic, log->snapshots[i]);
    if (snapshot.ok()) {
      state.producer_snapshots.emplace_back(log->snapshots[i].offset, *std::move(snapshot));
      continue;
    }
    const bool has_settled = catalog.With([&](const Catalog& now) {
      const PartitionLog* found = now.Find(key);
      return found == nullptr || found->snapshots != log->snapshots;
    });
    if (has_settled) return LogChangedError();
    // Like the source, the copy does without a snapshot that is corrupt or gone.
    if (ErrnoOf(snapshot.status()) != 0 && !IsMissingFile(snapshot.status())) return snapshot.status();
  }
  return state;
}

}  // namespace quorate::journal
