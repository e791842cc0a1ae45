// Tracks records that a replica has lost, or may have lost, and restricts its vote accordingly (rule R-05 in
// docs/internals/rules.md).
//
// Raft assumes that a voter keeps every record that it has acknowledged. For each committed record, any majority then
// includes a voter with that record. A voter that has lost records breaks this assumption, and could help to elect a
// candidate that lacks committed records. Such a voter therefore refuses every candidate that may lack the lost
// records. The restriction lasts until the risk is gone.
//
// This file uses three terms:
// - The lost end is the position where a log ended before it lost records (RecoveredState::lost_end).
// - A replica is blank if it started with an empty log and hasn't caught up with a leader yet.
// - A founding member is a blank replica that has voted for a candidate with an empty log.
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
// Case 2 applies to candidates whose messages carry no standing; history.h has the rules for all others.
// The disk was replaced, and the new disk was formatted with the old identity. The replica doesn't know what it
// acknowledged before. It can't even distinguish itself from a member of a new cluster. So every blank replica votes
// only for candidates with empty logs. In a new cluster, all logs are empty, so a first leader can be elected. In an
// established cluster, the voters that have records refuse a candidate with an empty log.
//
// A replica stops being blank once it has caught up to a leader's high watermark. That leader must already have
// committed a record in its own epoch. A replica also stops being blank if it restarts with a non-empty log, unless its
// store keeps the standing.
//
// A candidate counts its own vote. So a blank replica doesn't become a candidate while its log ends before a high
// watermark that a leader has sent it. Such a log lacks committed records, so the rule prevents no safe election. The
// rule misses two cases: a restart forgets the high watermark, and a new leader's high watermark may be too low. A
// replica can't tell those cases from a new cluster, in which it may have to lead.
//
// Case 2 has two exceptions. Without them, a new cluster could get stuck: its first leader may write a record and then
// fail, while other voters are still blank.
//
// Exception 1: a replica that became a founding member in epoch E may vote for a candidate whose last record is from
// epoch E or later. The reasoning has three steps:
// - The replica cast its vote in epoch E with its present disk. So it assumes that any records lost with an earlier
//   disk are from epochs before E.
// - The candidate's last record was written by a leader of epoch E or later. In Raft, a leader has all records that
//   were committed in earlier epochs.
// - The candidate's log matches that leader's log up to the last record, so the candidate has those records too.
//
// Exception 2 applies to a blank replica that has restarted. The disk stores only the vote of the newest epoch, so the
// replica may have forgotten that it is a founding member. It would then refuse all candidates that have records, which
// could block every election in a new cluster of two or four voters. To avoid that, the replica notes each voter's log
// end from that voter's vote requests. Once it has heard from all other voters, it may vote for the one with the most
// up-to-date log. The vote is safe, because that voter has every committed record that any voter still has.
//
// Single-threaded, like the whole Raft core.
#ifndef QUORATE_RAFT_LOST_RECORDS_H_
#define QUORATE_RAFT_LOST_RECORDS_H_

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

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
  // Whether this replica must refuse the candidate because this replica is blank. Returns false if the candidate's log
  // is empty.
  [[nodiscard]] bool IsBlankBefore(const LogPosition& asker) const;
  // Whether the candidate's log ends before this replica's lost end. If so, this replica must refuse its vote.
  [[nodiscard]] bool MayHaveForgotten(const LogPosition& log_end, const LogPosition& asker) const;

  // Records the log end from another replica's vote or pre-vote request. Call only while listens_to_askers() is true.
  void Asked(const ReplicaKey& by, const LogPosition& asker, const std::vector<ReplicaKey>& other_voters);
  // Call after this replica has granted its vote in `epoch`.
  void VotedFor(const LogPosition& asker, Epoch epoch);
  // Call when this replica has won a round of votes or pre-votes in `epoch`. That may clear the lost end (case 1).
  void WonRound(const LogPosition& log_end, Epoch epoch);
  // Call with the high watermark of each fetch response, even if the response brings no records.
  void HeardOfCommit(Offset high_watermark) { committed_end_ = std::max(committed_end_, high_watermark); }
  // Call when the leader of `epoch` has committed up to `high_watermark`. `log` must be a prefix of the leader's log.
  void Followed(const ReplicaLog& log, Epoch epoch, Offset high_watermark);

  // Whether this replica collects the log ends of the other voters, for exception 2.
  [[nodiscard]] bool listens_to_askers() const { return blank_ && ran_before_; }
  // Returns the lost end, or nullopt if no loss is known.
  [[nodiscard]] const std::optional<LogPosition>& lost_end() const { return lost_end_; }
  // Describes the restriction on this replica's vote. Returns an empty string if there is nothing to report.
  [[nodiscard]] std::string Describe(const LogPosition& log_end, Epoch epoch) const;

 private:
  std::optional<LogPosition> lost_end_;
  bool blank_;                             // the log began empty, and hasn't caught up with a leader yet
  Offset committed_end_ = Offset(0);       // the highest high watermark that a leader has sent
  std::optional<Epoch> there_since_;       // the epoch in which this replica became a founding member
  const bool ran_before_;                  // an earlier process ran on this disk, and may have been a founding member
  std::map<NodeId, LogPosition> others_;   // where the logs of the other voters end
  std::optional<LogPosition> best_other_;  // the maximum of `others_`; set once all other voters have reported
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_LOST_RECORDS_H_
