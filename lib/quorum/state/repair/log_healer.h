// File: quorum/state/repair/log_healer.h
//
// Repairs the log of a running member, and answers the repair requests of its peers (docs/internals/repair.md).
//
// The Raft core has the epochs and voter sets of the whole log in memory, so it goes on voting and replicating. Only
// reads of the damaged batches wait. The sources of a repair are, in this order: the tail cache, a voter's log, a
// snapshot of the applied state, and a voter's snapshot.
//
// All calls must run on the engine's strand (its serial executor).
#ifndef QUORATE_QUORUM_STATE_REPAIR_LOG_HEALER_H_
#define QUORATE_QUORUM_STATE_REPAIR_LOG_HEALER_H_

#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/lasting_condition.h"
#include "quorate/log_repair.h"
#include "quorum/log/repair_link.h"
#include "quorum/state/apply/commit_feed.h"
#include "quorum/state/compaction/snapshot_driver.h"
#include "quorum/state/state_context.h"

namespace quorate::quorum {

class LogHealer {
 public:
  LogHealer(StateContext& context, RepairLink& link, CommitFeed& feed, SnapshotDriver& snapshots)
      : context_(context), link_(link), feed_(feed), snapshots_(snapshots) {}

  // Reports damage near `at`. Returns false if the store can't be repaired.
  bool Suspect(Offset at);
  // The same for a read that applying or a follower waits for.
  bool ReadFailed(Offset from);
  void Receive(const Message& message);
  // Call when the store has been given all of the core's operations, so that both mean the same log.
  void AfterEvents() {
    if (!jobs_.empty() && !mending_) Mend();
  }

 private:
  struct Job {
    std::vector<Batch> copies = {};
    std::string source = "what this node has";
  };

  void Mend();
  void OnMended(Offset at, const std::string& source, absl::StatusOr<LogSurvey> survey);
  void Round();
  void Ask(const LogGap& gap);
  void GiveWay(const LogGap& gap);
  void OnAnswer(const Message& message, const RepairResponse& response);
  void OnPiece(const RepairResponse& response);
  void Serve(const Message& message, const RepairRequest& request);
  void ServePiece(const Message& message, const RepairRequest& request, LogPosition id);
  void Answer(const Message& message, RepairResponse response);
  [[nodiscard]] Holds Has(LogPosition position) const;
  void KeepOwn(std::vector<Batch>* batches) const;
  [[nodiscard]] std::vector<NodeId> OtherVoters() const;

  StateContext& context_;
  RepairLink& link_;
  CommitFeed& feed_;
  SnapshotDriver& snapshots_;

  std::map<Offset, Job> jobs_;
  bool mending_ = false;
  std::map<Offset, LogGap> gaps_;  // by their beginning
  std::set<Offset> awaited_;       // the gaps that a read has failed at since the last round
  std::set<NodeId> denied_;        // peers that never had an unapplied gap, as they said since the last round
  std::set<NodeId> unable_;        // peers of an earlier release
  int round_ = 0;                  // since the last progress
  bool round_armed_ = false;
  PieceRequests copy_{link_};
  int serving_ = 0;
  LastingCondition damaged_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_REPAIR_LOG_HEALER_H_
