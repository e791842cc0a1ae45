// File: raft/snapshots.h
//
// This node's own snapshots: it takes them, trims the log below them, and serves them to followers (KIP-630).
// docs/internals/snapshots.md has the details.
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

  // Halts and returns false if the recovered log and snapshot don't fit together.
  bool CheckRecovered();
  LogPosition snapshot() const;
  void SnapshotTaken(const SnapshotInfo& info, LogPosition trim_to);
  void SnapshotDamaged(LogPosition id);
  // Whether the leader's log doesn't reach back to the follower's position, or can't verify that position.
  bool NeedsSnapshot(const FetchRequest& request) const;
  void On(const Message& message, const SnapshotRequest& request);
  // Begins the reads that may begin now.
  void ReadSnapshots(Leader& role);
  void SnapshotChunkRead(uint64_t id, absl::StatusOr<SnapshotChunk> chunk);
  // The log continues from this snapshot, which was recovered or came from the leader.
  void ReplaceAll(const SnapshotInfo& info) { kept_ = {info}; }

 private:
  const SnapshotInfo* FindSnapshot(LogPosition id) const;
  SnapshotResponse SnapshotAnswer(PeerError error, const SnapshotRequest& request) const;
  void AnswerPiece(Leader& role, const Message& message, absl::StatusOr<SnapshotChunk> chunk);

  CoreState& state_;
  Roles& roles_;

  std::vector<SnapshotInfo> kept_;  // the newest first; at most two: a follower may be loading the one before
  SendBudget snapshot_budget_;      // outlives a leadership, because sent chunks are still in flight
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_SNAPSHOTS_H_
