// File: raft/snapshots.h
//
// This node's own snapshots: it takes them, trims the log below them, and serves them to followers (KIP-630).
// docs/internals/snapshots.md has the details.
#ifndef QUORATE_RAFT_SNAPSHOTS_H_
#define QUORATE_RAFT_SNAPSHOTS_H_

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "quorate/environment.h"
#include "raft/core_state.h"
#include "raft/roles.h"

namespace quorate::raft {

// How fast a leader hands out snapshots: a token bucket, as time instead of tokens.
//
// Sent bytes are paid for with the time that they take at the configured rate; nothing is sent while more than a short
// burst is unpaid. Keeping one moment, "paid at", needs no refill timer and no fractions of tokens, and says directly
// when to look again.
//
// Without a limit a few followers that load a large snapshot could fill the leader's link, and its own records would
// stand in the queue behind them.
class SendBudget {
 public:
  // 0: no limit.
  explicit SendBudget(uint64_t bytes_per_second) : rate_(bytes_per_second) {}

  // From when on something may be sent.
  [[nodiscard]] Instant ready_at() const;
  // How much to send at once: never more than a small part of a second's worth, so that nobody waits long for his
  // next piece.
  [[nodiscard]] uint32_t PieceBytesMax() const;
  // So much is sent now, at or after ready_at().
  void Spend(Instant now, uint64_t bytes);

 private:
  uint64_t rate_;
  Instant paid_at_;  // what was sent so far
};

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
