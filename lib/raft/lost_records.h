// Tracks records that a replica has lost, or may have lost, and restricts its vote accordingly.
//
// Raft assumes that a voter keeps every record that it has acknowledged. Under that assumption, any majority includes a
// voter that has a given committed record. But a voter that has lost records could help to elect a candidate that lacks
// committed records. Until the risk is gone, such a voter therefore refuses any candidate that may lack the lost
// records.
//
// There are two cases. In the first, the replica's last batch is corrupt, and the replica knows where its log had ended
// (RecoveredState::lost_end). Until its log reaches that position again, the replica refuses every candidate whose log
// ends before that position. The replica itself campaigns only if all other voters grant its pre-vote. A voter with a
// longer log would refuse, so the grants show that no voter has the batch. Waiting for the batch is then pointless.
// Grants from a majority aren't enough: a voter in that majority may have lost the same batch, while a voter outside
// the majority still has it.
//
// In the second case, the replica's disk was replaced, and the new disk was formatted with the old identity. The
// replica doesn't know what it acknowledged before, and can't distinguish itself from a member of a new cluster. So a
// replica that starts with an empty log votes only for candidates with empty logs. This restriction ends once the
// replica has caught up to a high watermark in its leader's epoch. The restriction also ends if the replica restarts
// after fetching some records, because it then starts with a non-empty log.
//
// A replica that has voted for a candidate with an empty log is called a founding member. That vote shows that the
// replica's disk was in use before the quorum had any records. The replica therefore hasn't lost a record that it
// acknowledged after that vote. So a founding member may also vote for a candidate that has records, if the candidate's
// log ends in the epoch of that first vote or in a later epoch.
//
// A restarted replica may have forgotten that it is a founding member, because only the vote of the newest epoch is
// stored. In a new cluster of two or four voters, its refusal to vote could then block every election. To avoid that, a
// restarted replica with an empty log notes the log end in each vote request that it receives. Once it knows the log
// ends of all other voters, it may vote for the voter with the most up-to-date log. That vote is safe, because no other
// voter has more records.
//
// Single-threaded, like the whole Raft core.
#ifndef QUORATE_RAFT_LOST_RECORDS_H_
#define QUORATE_RAFT_LOST_RECORDS_H_

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "quorate/raft/core.h"
#include "quorate/types.h"
#include "raft/replica_log.h"
#include "raft/votes.h"

namespace quorate::raft {

// In these methods, `log_end` is the end of this replica's log, and `asker` is the end of the candidate's log.
class LostRecords {
 public:
  explicit LostRecords(const RecoveredState& recovered);

  [[nodiscard]] bool Lacks(const LogPosition& log_end) const { return lost_end_.has_value() && log_end < *lost_end_; }
  // Whether this replica must refuse the candidate because this replica started with an empty log (the second case
  // above). Returns false if the candidate's log is empty.
  [[nodiscard]] bool IsBlankBefore(const LogPosition& asker) const;
  // Whether this replica may have lost records that the candidate lacks. Then it must not vote for that candidate.
  [[nodiscard]] bool MayHaveForgotten(const LogPosition& log_end, const LogPosition& asker) const;

  // Records the log end from another replica's vote or pre-vote request. Call only while listens_to_askers() is true.
  void Asked(const ReplicaKey& by, const LogPosition& asker, const std::vector<ReplicaKey>& other_voters);
  // Call after this replica has granted its vote in `epoch`.
  void VotedFor(const LogPosition& asker, Epoch epoch);
  // Whether the granted pre-votes show that no other voter has a longer log. If so, no replica has the lost records.
  bool OthersHaveNoMore(const VoteTally& tally, const LogPosition& log_end);
  // The leader of `epoch` has committed up to `high_watermark`; `log` must be a prefix of the leader's log.
  void Followed(const ReplicaLog& log, Epoch epoch, Offset high_watermark);

  [[nodiscard]] bool listens_to_askers() const { return blank_ && ran_before_; }
  // Returns where the log had ended, or nullopt if nothing is known to be lost.
  [[nodiscard]] const std::optional<LogPosition>& lost_end() const { return lost_end_; }
  // A readable description; empty if nothing is missing.
  [[nodiscard]] std::string Describe(const LogPosition& log_end, Epoch epoch) const;

 private:
  std::optional<LogPosition> lost_end_;
  bool blank_;                             // the log began empty, and hasn't caught up with a leader yet
  std::optional<Epoch> there_since_;       // the epoch in which this replica became a founding member
  const bool ran_before_;                  // an earlier process ran on this disk, and may have been a founding member
  std::map<NodeId, LogPosition> others_;   // where the logs of the other voters end
  std::optional<LogPosition> best_other_;  // the maximum of `others_`; set once all other voters have reported
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_LOST_RECORDS_H_
