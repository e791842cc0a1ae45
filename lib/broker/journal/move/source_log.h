// File: broker/journal/move/source_log.h
//
// Reads a partition's log for a move (mover.h), while the log serves. Only one move at a time may read a log.
//
// The functions block, and run on the thread of a read lane.
#ifndef QUORATE_BROKER_JOURNAL_MOVE_SOURCE_LOG_H_
#define QUORATE_BROKER_JOURNAL_MOVE_SOURCE_LOG_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/journal/catalog/catalog.h"
#include "broker/journal/journal.h"
#include "broker/journal/segments/log_reader.h"

namespace quorate::journal {

// The next batches of a log, and the log's state just before they were read.
struct LogExcerpt {
  std::string topic;
  Offset start;
  Offset end;
  uint64_t log_bytes = 0;
  // The earlier excerpts are void, and the copy must begin again at `start`. Such an excerpt has no batches.
  bool starts_over = false;
  std::vector<BufferSlice> batches;
  Offset segment_base = kNoOffset;  // of the segment with the batches; kNoOffset if they are still in the journal
  AppendTime appended;              // of that segment
};

// What a copy needs besides the batches.
struct FinalState {
  Offset start;
  Offset high_watermark;
  Offset end;
  Offset purged_to;
  std::vector<EpochStart> epochs;
  std::vector<std::pair<Offset, std::string>> producer_snapshots;  // oldest first
};

// `from` is where the previous excerpt ended, or kNoOffset at first. After kOverloaded, the same call may succeed.
absl::StatusOr<LogExcerpt> ReadLogExcerpt(SharedCatalog& catalog, LogReader& reader, size_t lane,
                                          const PartitionKey& key, Offset from, size_t max_bytes);
// Fails with kOverloaded unless the log is still what the excerpts up to `copied_to` have shown.
absl::StatusOr<FinalState> ReadFinalLogState(const SharedCatalog& catalog, const LogReader& reader,
                                             const PartitionKey& key, Offset copied_to);

// The log has changed under a step of a move, which can be repeated.
absl::Status LogChangedError();

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_MOVE_SOURCE_LOG_H_
