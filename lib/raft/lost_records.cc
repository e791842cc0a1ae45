#include "raft/lost_records.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/simulation.h"

namespace quorate::raft {

LostRecords::LostRecords(const RecoveredState& recovered)
    : lost_end_(recovered.lost_end),
      blank_(recovered.log.end.end == Offset(0)),
      ran_before_(recovered.election.has_value() && recovered.election->epoch > Epoch(0)) {
  // A replica is blank if it starts with an empty log. Its disk may have been replaced, so it may have lost records.
  // If the present disk holds a vote from epoch E, any replacement happened no later than epoch E. The replica then
  // assumes that any lost records are from epochs before E.
  const std::optional<ElectionState>& election = recovered.election;
  if (!election.has_value()) return;
  if (blank_ && election->voted_for.id != kNoNode && !election->standing.heard_of_history)
    there_since_ = election->epoch;
  blank_ = blank_ || election->standing.blank;
}

bool LostRecords::IsBlankBefore(const LogPosition& asker) const {
  if (!blank_ || asker.end == Offset(0)) return false;
  if (best_other_.has_value() && asker >= *best_other_) return false;
  return !there_since_.has_value() || asker.epoch < *there_since_;
}

bool LostRecords::MayHaveForgotten(const LogPosition& log_end, const LogPosition& asker) const {
  const bool forgotten = Lacks(log_end) && asker < *lost_end_;
  if (forgotten) QUORATE_MARK("C-03");
  return forgotten;
}

void LostRecords::Asked(const ReplicaKey& by, const LogPosition& asker, const std::vector<ReplicaKey>& other_voters) {
  LogPosition best;
  size_t heard = 0;
  for (const ReplicaKey& voter : other_voters) {
    if (voter.Matches(by)) others_[voter.id] = std::max(others_[voter.id], asker);
    const auto known = others_.find(voter.id);
    if (known == others_.end()) continue;
    best = std::max(best, known->second);
    ++heard;
  }
  if (heard > 0 && heard == other_voters.size()) best_other_ = best;
}

void LostRecords::VotedFor(const LogPosition& asker, Epoch epoch) {
  if (blank_ && asker.end == Offset(0) && !there_since_.has_value()) there_since_ = epoch;
}

void LostRecords::WonRound(const LogPosition& log_end, Epoch epoch) {
  if (Lacks(log_end) && epoch > lost_end_->epoch) lost_end_.reset();
}

// A replica that started with an empty log may have lost records, so it refuses some votes (IsBlankBefore). This
// function lifts that restriction once the replica has caught up to the high watermark. A new leader's high watermark
// may be too low until the leader has committed a record of its own epoch (M-15). So the restriction is lifted only
// if the last record below the high watermark is from the leader's epoch.
void LostRecords::Followed(const ReplicaLog& log, Epoch epoch, Offset high_watermark) {
  if (!blank_ || high_watermark <= Offset(0) || log.end_offset() < high_watermark) return;
  if (log.epochs().EpochAt(high_watermark - 1) == epoch) blank_ = false;
}

std::string LostRecords::Describe(const LogPosition& log_end, Epoch epoch) const {
  if (Lacks(log_end)) {
    return absl::StrCat("its log has lost the records from offset ", log_end.end.value(), " to ",
                        lost_end_->end.value(), " (epoch ", lost_end_->epoch.value(),
                        "), so it refuses its vote to candidates that lack them");
  }
  if (blank_ && !there_since_.has_value() && epoch > Epoch(0)) {
    return "its log was empty (perhaps on a new disk), so it votes only for candidates with empty logs until it has "
           "caught up with a leader";
  }
  return "";
}

}  // namespace quorate::raft
