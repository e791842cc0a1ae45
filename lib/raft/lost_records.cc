#include "raft/lost_records.h"

#include "absl/strings/str_cat.h"
#include "base/simulation.h"

namespace quorate::raft {

LostRecords::LostRecords(const RecoveredState& recovered)
    : lost_end_(recovered.lost_end),
      blank_(recovered.log.end.end == Offset(0) ||
             (recovered.election.has_value() && recovered.election->standing.blank)) {}

bool LostRecords::MayHaveForgotten(const LogPosition& log_end, const LogPosition& asker) const {
  const bool forgotten = Lacks(log_end) && asker < *lost_end_;
  if (forgotten) QUORATE_MARK("C-03");
  return forgotten;
}

void LostRecords::WonRound(const LogPosition& log_end, Epoch epoch) {
  if (Lacks(log_end) && epoch > lost_end_->epoch) lost_end_.reset();
}

// A new leader's high watermark may be too low until the leader has committed a record of its own epoch (M-15). So a
// replica has caught up only if the last record below the high watermark is from the leader's epoch.
void LostRecords::Followed(const ReplicaLog& log, Epoch epoch, Offset high_watermark) {
  if (!blank_ || high_watermark <= Offset(0) || log.end_offset() < high_watermark) return;
  if (log.epochs().EpochAt(high_watermark - 1) == epoch) blank_ = false;
}

std::string LostRecords::Describe(const LogPosition& log_end) const {
  if (!Lacks(log_end)) return "";
  return absl::StrCat("its log has lost the records from offset ", log_end.end.value(), " to ", lost_end_->end.value(),
                      " (epoch ", lost_end_->epoch.value(), "), so it refuses its vote to candidates that lack them");
}

}  // namespace quorate::raft
