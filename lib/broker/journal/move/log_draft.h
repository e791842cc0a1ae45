// File: broker/journal/move/log_draft.h
//
// The copy that a move (mover.h) writes into its target directory. The copy has the source's segments, with new
// indexes. It belongs to no partition until Journal::Import installs it. A data directory has at most one draft.
//
// Only one thread at a time may use each object. Append, Sync, Finish and RemoveLogDraft block.
#ifndef QUORATE_BROKER_JOURNAL_MOVE_LOG_DRAFT_H_
#define QUORATE_BROKER_JOURNAL_MOVE_LOG_DRAFT_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "broker/journal/import/log_copy.h"
#include "broker/journal/move/source_log.h"
#include "broker/journal/segments/log_writer.h"

namespace quorate::journal {

class LogDraft {
 public:
  // `files` must outlive this object.
  LogDraft(FileSystem* files, std::string data_directory) : files_(files), data_directory_(std::move(data_directory)) {}

  // The offset at which the next excerpt must begin.
  [[nodiscard]] Offset next() const { return next_; }
  [[nodiscard]] uint64_t bytes() const { return bytes_; }

  // `limits` apply to batches that have no segment in the source yet. kOverloaded leaves the draft unchanged.
  absl::Status Append(const LogExcerpt& excerpt, SegmentLimits limits, AppendTime now);
  absl::Status Sync();
  // Makes the segments durable, and describes them for Journal::Import.
  absl::StatusOr<CopiedLog> Finish(const FinalState& state);

 private:
  absl::Status StartOver(Offset start);

  FileSystem* const files_;
  const std::string data_directory_;
  std::unique_ptr<LogWriter> writer_;
  Offset next_ = kNoOffset;
  uint64_t bytes_ = 0;
};

// Returns OK if the directory has no draft.
absl::Status RemoveLogDraft(FileSystem* files, const std::string& data_directory);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_MOVE_LOG_DRAFT_H_
