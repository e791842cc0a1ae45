// File: multiraft/log/group_log_repair.h
//
// Reads one group's batches from the shared log, and is that group's LogRepair.
//
// The index knows offsets, epoch and checksum of every batch, so each gap has an anchor. A copy is written to the log's
// end like any batch. The calls for a closed store don't wait for that write: whatever the group stores afterwards is
// durable only after it, and a crash before just brings the gap back.
#ifndef QUORATE_MULTIRAFT_LOG_GROUP_LOG_REPAIR_H_
#define QUORATE_MULTIRAFT_LOG_GROUP_LOG_REPAIR_H_

#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "multiraft/log/call_order.h"
#include "multiraft/log/shared_log.h"
#include "quorate/log_repair.h"

namespace quorate::multiraft {

inline constexpr size_t kWalkBytes = 1u << 20;  // one step of reading a whole log

using Sources = absl::StatusOr<std::vector<BatchSource>>;

// The two halves of LogStore::Read. The second one blocks, and fails only if the first batch can't be read.
Sources FindBatches(const SharedLog::Change& change, const StoredGroup& group, Offset from, size_t max_bytes);
absl::StatusOr<std::vector<Batch>> ReadUntilDamage(const Sources& sources);
// Empties the group's log.
void WriteReset(SharedLog::Change& change, StoredGroup& group, LogPosition start);

class GroupLogRepair final : public LogRepair {
 public:
  GroupLogRepair(SharedLog* log, StoredGroup* group, CallOrder* calls, bool accepts_loss)
      : log_(*log), group_(*group), calls_(calls), accepts_loss_(accepts_loss) {}

  void OpenOnlyIfWhole(Offset covered) override { whole_from_ = covered; }
  absl::StatusOr<LogSurvey> Survey(absl::FunctionRef<absl::Status(const Batch&)> visit) override;
  absl::StatusOr<std::vector<Batch>> ReadIntact(Offset from, size_t max_bytes) override;
  absl::StatusOr<bool> Fill(const std::vector<Batch>& copies) override;
  absl::Status MoveStart(LogPosition start) override;
  absl::Status Clear(LogPosition start) override;
  absl::Status Cut(Offset end, std::optional<LogPosition> lost_end) override;
  void Scrub(Offset from, size_t max_bytes, absl::AnyInvocable<void(absl::StatusOr<ScrubStep>) &&> done) override;
  void Mend(Offset at, std::vector<Batch> copies, absl::AnyInvocable<void(absl::StatusOr<LogSurvey>) &&> done) override;

  // A blocking LogStore::Read.
  absl::StatusOr<std::vector<Batch>> ReadNow(Offset from, size_t max_bytes);
  // The argument of OpenOnlyIfWhole, once.
  Offset TakeWholeFrom() { return std::exchange(whole_from_, Offset(INT64_MAX)); }

 private:
  Sources Find(Offset from, size_t max_bytes);
  // The batches from the one that contains `offset` on; none beyond the log's end.
  Sources FindAround(const SharedLog::Change& change, Offset offset, size_t max_bytes) const;
  bool WriteCopies(SharedLog::Change& change, const std::vector<Batch>& copies);

  SharedLog& log_;
  StoredGroup& group_;
  CallOrder* const calls_;
  const bool accepts_loss_;
  Offset whole_from_{INT64_MAX};
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_LOG_GROUP_LOG_REPAIR_H_
