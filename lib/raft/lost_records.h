// Tracks records that a replica has lost, or may have lost, and restricts its vote accordingly.
//
// Raft relies on voters that remember what they acknowledged: a majority that has a record shares a member with every
// majority that elects a leader. A voter that has lost records could help to elect a candidate that lacks committed
// records. Until the risk is gone, such a voter therefore refuses any candidate that may lack the lost records.
//
// There are two cases. In the first, the replica's last batch is corrupt, and the replica knows where its log had ended
// (RecoveredState::lost_end). Until the log is that long again, the replica votes for no candidate whose log ends
// earlier. It campaigns only if all other voters grant its pre-vote. Their grants show that no voter has the batch, so
// waiting for it is pointless. A majority isn't enough, because one of its members may have lost the same batch.
//
// The other case is an empty disk that was formatted with the identity of the disk that it replaces. It has no trace of
// what the old disk acknowledged, and looks just like a member of a new cluster. So a replica that starts with an empty
// log votes only for candidates with empty logs. This restriction ends once the replica has caught up to a high
// watermark in its leader's epoch. It also ends if the replica is killed while it catches up: the log is no longer
// empty, so the replica restarts as an ordinary lagging one. A founding member is exempt from the restriction. That is
// a replica that voted for an empty candidate, and so was present before the records were written.
//
// Only the newest epoch's vote is stored, so a restarted replica may have forgotten that it is a founding member. A new
// cluster of two or four voters could then wait for ever, although all its members are alive. So a restarted replica
// with an empty log collects the log ends from the other voters' vote requests. Once it has them all, it may vote for
// the voter with the best log, since no replica has more.
//
// Single-threaded, like everything here.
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
  // Whether this replica's empty disk may have replaced a disk with records that the candidate lacks. Returns false if
  // the candidate's log is empty.
  [[nodiscard]] bool IsBlankBefore(const LogPosition& asker) const;
  // Whether this replica may have lost records that the candidate lacks. Then it must not vote for that candidate.
  [[nodiscard]] bool MayHaveForgotten(const LogPosition& log_end, const LogPosition& asker) const;

  // Another replica asked for a vote or a pre-vote. Call only while listens_to_askers() is true.
  void Asked(const ReplicaKey& by, const LogPosition& asker, const std::vector<ReplicaKey>& other_voters);
  // Call after this replica has granted its vote in `epoch`.
  void VotedFor(const LogPosition& asker, Epoch epoch);
  // Whether the granted pre-votes show that no other voter has a longer log. If so, no replica has the lost records.
  bool OthersHaveNoMore(const VoteTally& tally, const LogPosition& log_end);
  // The leader of `epoch` has committed up to `high_watermark`; `log` is a prefix of the leader's.
  void Followed(const ReplicaLog& log, Epoch epoch, Offset high_watermark);

  [[nodiscard]] bool listens_to_askers() const { return blank_ && ran_before_; }
  // Returns where the log had ended, or nullopt if nothing is known to be lost.
  [[nodiscard]] const std::optional<LogPosition>& lost_end() const { return lost_end_; }
  // A readable description; empty if nothing is missing.
  [[nodiscard]] std::string Describe(const LogPosition& log_end, Epoch epoch) const;

 private:
  std::optional<LogPosition> lost_end_;
  bool blank_;                             // the log began empty, and hasn't caught up with a leader yet
  std::optional<Epoch> there_since_;       // the epoch in which this replica voted for an empty candidate
  const bool ran_before_;                  // an earlier process may have voted for an empty candidate
  std::map<NodeId, LogPosition> others_;   // where the logs of the other voters end
  std::optional<LogPosition> best_other_;  // the maximum of `others_`; set once all other voters have reported
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_LOST_RECORDS_H_
