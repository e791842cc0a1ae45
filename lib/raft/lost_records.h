// Records that a replica has forgotten, or may have, and what follows for its vote.
//
// Raft rests on voters that remember what they acknowledged: a majority that has a record shares a member with every
// majority that elects a leader. A voter that forgot can help to elect somebody who lacks what is committed. So it has
// no say where that could happen, and a vote like everybody else's as soon as it can't.
//
// There are two of that kind. A log whose last batch has rotted (RecoveredState::lost_end) knows where it had ended.
// Until it is as long again it votes for nobody who has less. It stands only when all the others grant its pre-vote,
// which says that none of them has more: then nobody has the batch, and to wait for it would be to wait for ever. Why
// not when a majority does: one of those may have lost the same batch.
//
// The other is an empty disk that was formatted under the name of the one that it replaces: nothing on it says what
// that one had acknowledged. An empty log is that, or the beginning of a new cluster, where all logs are empty. So it
// votes for those that are empty as well, and for nobody who has records, until it has everything that was committed
// when its leader was elected; unless the records came after a vote of its own, for somebody who had none: then it was
// there from the beginning. It can't tell any more that it was killed while it caught up: then it is taken for
// one that lags.
//
// Only the newest epoch's vote is stored, so a replica that is started again may have forgotten that it was there from
// the beginning, and a new cluster of two or four would wait for ever with all its members alive. So once each of the
// other voters has said where its log ends, such a replica votes for the best of them: nobody has more.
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

// `log_end` is where this replica's log ends now; `asker`, where that of a candidate does.
class LostRecords {
 public:
  explicit LostRecords(const RecoveredState& recovered);

  [[nodiscard]] bool Lacks(const LogPosition& log_end) const { return lost_end_.has_value() && log_end < *lost_end_; }
  // This disk may have had records once, and `asker` has some that may not be all of them.
  [[nodiscard]] bool IsBlankBefore(const LogPosition& asker) const;
  // This replica may have had more than the asker, and not know it any more: it must not vote for it.
  [[nodiscard]] bool MayHaveForgotten(const LogPosition& log_end, const LogPosition& asker) const;

  // Another replica asked for a vote or a pre-vote. Only while listens_to_askers().
  void Asked(const ReplicaKey& by, const LogPosition& asker, const std::vector<ReplicaKey>& other_voters);
  // A vote was given in `epoch`.
  void VotedFor(const LogPosition& asker, Epoch epoch);
  // By the pre-votes that were granted. Then nobody has what was lost.
  bool OthersHaveNoMore(const VoteTally& tally, const LogPosition& log_end);
  // The leader of `epoch` has committed up to `high_watermark`; `log` is the leader's as far as it goes.
  void Followed(const ReplicaLog& log, Epoch epoch, Offset high_watermark);

  [[nodiscard]] bool listens_to_askers() const { return blank_ && ran_before_; }
  // Where the log had ended; nullopt: nothing is known to be lost.
  [[nodiscard]] const std::optional<LogPosition>& lost_end() const { return lost_end_; }
  // For people; empty: nothing is missing.
  [[nodiscard]] std::string Describe(const LogPosition& log_end, Epoch epoch) const;

 private:
  std::optional<LogPosition> lost_end_;
  bool blank_;                             // empty: new, or formatted in the place of one that had records
  std::optional<Epoch> there_since_;       // ... but it has voted for somebody as blank, in this epoch
  const bool ran_before_;                  // ... or may have, in an earlier life
  std::map<NodeId, LogPosition> others_;   // where the logs of the other voters end
  std::optional<LogPosition> best_other_;  // once all of them have said so
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_LOST_RECORDS_H_
