// Tracks records that a replica has lost, or may have lost, and restricts its vote accordingly (rule R-05 in
// docs/internals/rules.md).
//
// Raft assumes that a voter keeps every record that it has acknowledged. For each committed record, any majority then
// includes a voter with that record. A voter that has lost records breaks this assumption, and could help to elect a
// candidate that lacks committed records. Such a voter therefore refuses every candidate that may lack the lost
// records. The restriction lasts until the risk is gone.
//
// This file uses two terms:
// - The lost end is the position where a log ended before it lost records (RecoveredState::lost_end).
// - A replica is blank if it started with an empty log and hasn't caught up with a leader yet.
//
// Case 1: the last batch is corrupt. The replica knows its lost end. Until its log reaches the lost end again, the
// replica follows two rules:
// - It refuses every candidate whose log ends before the lost end.
// - It wins a pre-vote or an election only if all other voters grant. A voter that has the batch would refuse,
//   because its log is longer. So the grants show that no voter has the batch. A majority of grants isn't enough. For
//   example, A and B commit the batch without C, and A loses it. A and C are a majority, but B still has the batch.
//
// Such a round clears the lost end if its epoch is later than the batch's. In the batch's own epoch, a voter may grant
// a pre-vote and receive the batch afterwards, and the leader then commits it with this replica's old acknowledgement.
//
// Case 2: the disk was replaced, so the replica is blank, and doesn't know what it acknowledged before. history.h and
// vote_rules.h say when its vote counts. It stops being blank once it has caught up to a leader's high watermark. That
// leader must already have committed a record in its own epoch.
//
// A candidate counts its own vote. So a blank replica doesn't become a candidate while its log ends before a high
// watermark that a leader has sent it. Such a log lacks committed records, so the rule prevents no safe election. The
// rule misses two cases: a restart forgets the high watermark, and a new leader's high watermark may be too low. A
// replica can't tell those cases from a new cluster, in which it may have to lead.
//
// Single-threaded, like the whole Raft core.
#ifndef QUORATE_RAFT_LOST_RECORDS_H_
#define QUORATE_RAFT_LOST_RECORDS_H_

#include <algorithm>
#include <optional>
#include <string>

#include "quorate/raft/core.h"
#include "quorate/types.h"
#include "raft/replica_log.h"

namespace quorate::raft {

// In these methods, `log_end` is the end of this replica's log, and `asker` is the end of the candidate's log.
class LostRecords {
 public:
  explicit LostRecords(const RecoveredState& recovered);

  [[nodiscard]] bool Lacks(const LogPosition& log_end) const { return lost_end_.has_value() && log_end < *lost_end_; }
  // Whether this replica is blank and knows of committed records beyond its log. If so, it must not be a candidate.
  [[nodiscard]] bool LacksCommitted(const LogPosition& log_end) const { return blank_ && log_end.end < committed_end_; }
  // Whether the candidate's log ends before this replica's lost end. If so, this replica must refuse its vote.
  [[nodiscard]] bool MayHaveForgotten(const LogPosition& log_end, const LogPosition& asker) const;

  // Call when this replica has won a round of votes or pre-votes in `epoch`. That may clear the lost end (case 1).
  void WonRound(const LogPosition& log_end, Epoch epoch);
  // Call with the high watermark of each fetch response, even if the response brings no records.
  void HeardOfCommit(Offset high_watermark) { committed_end_ = std::max(committed_end_, high_watermark); }
  // Call when the leader of `epoch` has committed up to `high_watermark`. `log` must be a prefix of the leader's log.
  void Followed(const ReplicaLog& log, Epoch epoch, Offset high_watermark);

  // Returns the lost end, or nullopt if no loss is known.
  [[nodiscard]] const std::optional<LogPosition>& lost_end() const { return lost_end_; }
  // Describes the restriction on this replica's vote. Returns an empty string if there is nothing to report.
  [[nodiscard]] std::string Describe(const LogPosition& log_end) const;

 private:
  std::optional<LogPosition> lost_end_;
  bool blank_;                        // the log began empty, and hasn't caught up with a leader yet
  Offset committed_end_ = Offset(0);  // the highest high watermark that a leader has sent
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_LOST_RECORDS_H_
