// File: quorate/raft/recovery.h
//
// Collects, while the log is opened, the facts that the core needs: each epoch's start offset, and the voter sets.
//
//   Recovery recovery;
//   bounds = log->Open([&](const Batch& batch) { return recovery.Visit(batch); });
//   if (*recovery.MustReset(*bounds, newest)) { log->ResetTo(*newest, …); bounds = {*newest, *newest}; }
//   auto core = Core::Make(config, recovery.Finish(*bounds, *election_state->Load(), snapshot), random);
//
// The newest verified snapshot is the state that this replica knows to be committed. A crash may come after a snapshot
// has arrived but before the log is reset to it. MustReset detects that, and the caller then resets the log.
//
// Opening reads the whole log anyway, to verify its checksums, so collecting these facts costs little. A separate file
// would be faster to read, but could disagree with the log.
//
// Link quorate::raft. Single-threaded; used once.
#ifndef QUORATE_RAFT_RECOVERY_H_
#define QUORATE_RAFT_RECOVERY_H_

#include <optional>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "quorate/batch.h"
#include "quorate/raft/core.h"
#include "quorate/storage.h"

namespace quorate::raft {

class Recovery {
 public:
  // Pass the batches in order. Returns kCorruption for a gap, a decreasing epoch or an unreadable control record.
  absl::Status Visit(const Batch& batch);

  // Whether the log must be reset to `snapshot`, the newest one. It must if it ends before the snapshot does, or has a
  // conflicting, uncommitted record there. Returns kCorruption if there is a gap between the snapshot and the log.
  absl::StatusOr<bool> MustReset(const LogBounds& bounds, std::optional<LogPosition> snapshot) const;

  // `bounds` are the log's current bounds. After a reset, the visited batches are ignored.
  RecoveredState Finish(const LogBounds& bounds, std::optional<ElectionState> election,
                        std::optional<RecoveredState::Snapshot> snapshot = std::nullopt);

 private:
  RecoveredState state_;
  std::optional<LogPosition> end_;  // the end of the last visited batch
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_RECOVERY_H_
