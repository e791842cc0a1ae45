// File: storage/file_log_repair.h
//
// LogRepair for the log in files. It keeps no state about damage: each call maps the segments that it needs anew
// (segment_map.h), one at a time, and a gap stays in its file until it is filled.
#ifndef QUORATE_STORAGE_FILE_LOG_REPAIR_H_
#define QUORATE_STORAGE_FILE_LOG_REPAIR_H_

#include <optional>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "quorate/log_repair.h"
#include "storage/log_recovery.h"
#include "storage/log_surgery.h"

namespace quorate::storage {

class FileLogRepair final : public LogRepair {
 public:
  // Gets the open log, all of it durable, or the error of a dead store. An error that it returns kills the store.
  using Job = absl::AnyInvocable<absl::Status(const absl::StatusOr<RecoveredLog*>&) &&>;

  // `run` queues a job for the log's thread. `place` outlives this object.
  FileLogRepair(const LogPlace& place, absl::AnyInvocable<void(Job)> run) : place_(place), run_(std::move(run)) {}

  void OpenOnlyIfWhole(Offset covered) override { whole_from_ = covered; }
  absl::StatusOr<LogSurvey> Survey(absl::FunctionRef<absl::Status(const Batch&)> visit) override;
  absl::StatusOr<std::vector<Batch>> ReadIntact(Offset from, size_t max_bytes) override;
  absl::StatusOr<bool> Fill(const std::vector<Batch>& copies) override;
  absl::Status MoveStart(LogPosition start) override;
  absl::Status Clear(LogPosition start) override;
  absl::Status Cut(Offset end, std::optional<LogPosition> lost_end) override;
  void Scrub(Offset from, size_t max_bytes, absl::AnyInvocable<void(absl::StatusOr<ScrubStep>) &&> done) override;
  void Mend(Offset at, std::vector<Batch> copies, absl::AnyInvocable<void(absl::StatusOr<LogSurvey>) &&> done) override;

  // Like Fill, but `batches` differ from the lost ones. They must cover one whole gap. Call Survey before the next
  // Open.
  absl::StatusOr<bool> Replace(const std::vector<Batch>& batches);

  // The damaged bytes of the gap that begins there.
  absl::StatusOr<Bytes> RemainsAt(Offset begin);

  // The argument of OpenOnlyIfWhole, once.
  std::optional<Offset> TakeWholeFrom() { return std::exchange(whole_from_, std::nullopt); }

 private:
  const LogPlace& place_;
  absl::AnyInvocable<void(Job)> run_;
  std::optional<Offset> whole_from_;
};

// Like FindInLog, for a boundary that has damage before it. nullopt: the batch that ends there isn't legible.
std::optional<LogBoundary> FindBehindDamage(const LogPlace& place, const RecoveredLog& log, Offset end);

}  // namespace quorate::storage

#endif  // QUORATE_STORAGE_FILE_LOG_REPAIR_H_
