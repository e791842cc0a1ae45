// File: raft/snapshots.h
//
// Snapshots on the side of those that have them: taken by this node, trimmed behind, handed out to followers (KIP-630).
// docs/snapshots.md tells the story.
#ifndef QUORATE_RAFT_SNAPSHOTS_H_
#define QUORATE_RAFT_SNAPSHOTS_H_

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/core_state.h"
#include "raft/roles.h"
#include "raft/send_budget.h"

namespace quorate::raft {

class Snapshots {
 public:
  Snapshots(CoreState& state, Roles& roles)
      : state_(state), roles_(roles), snapshot_budget_(state.config.snapshot_bytes_per_second) {}

  // False, and halted: log and snapshot as they were recovered don't fit together.
  bool CheckRecovered();
  LogPosition snapshot() const;
  void SnapshotTaken(const SnapshotInfo& info, LogPosition trim_to);
  void SnapshotDamaged(LogPosition id);
  // The leader's log doesn't reach back to this position, or can't tell whether it is its own.
  bool NeedsSnapshot(const FetchRequest& request) const;
  void On(const Message& message, const SnapshotRequest& request);
  // Begins the reads that may begin now.
  void ReadSnapshots(Leader& role);
  void SnapshotChunkRead(uint64_t id, absl::StatusOr<SnapshotChunk> chunk);
  // The log goes on from this one, which was recovered or came from the leader.
  void ReplaceAll(const SnapshotInfo& info) { kept_ = {info}; }

 private:
  const SnapshotInfo* FindSnapshot(LogPosition id) const;
  SnapshotResponse SnapshotAnswer(PeerError error, const SnapshotRequest& request) const;
  void AnswerPiece(Leader& role, const Message& message, absl::StatusOr<SnapshotChunk> chunk);

  CoreState& state_;
  Roles& roles_;

  std::vector<SnapshotInfo> kept_;  // the newest first; at most two: a follower may be loading the one before
  SendBudget snapshot_budget_;      // what was sent is still on its way, whoever leads
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_SNAPSHOTS_H_
