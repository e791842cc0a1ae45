// File: raft/snapshots.h
//
// Keeps track of this node's own snapshots, trims the log below them, and serves them to followers (KIP-630).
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

// Limits the rate at which a leader sends snapshots. It is a token bucket that counts time instead of tokens.
//
// Each chunk moves the timestamp `paid_at_` forward by the time that the chunk takes at the configured rate. For
// example, at 10 MB/s a chunk of 1 MB adds 100 ms. `paid_at_` may run a little ahead of the clock, which allows short
// bursts. If it gets further ahead, the leader stops sending until the clock catches up. This design needs no refill
// timer and no fractional tokens, and gives the next send time directly.
//
// Without a limit, a few downloads of a large snapshot could saturate the leader's network link. New records would then
// queue behind the chunks.
class SendBudget {
 public:
  // A rate of 0 means no limit.
  explicit SendBudget(uint64_t bytes_per_second) : rate_(bytes_per_second) {}

  // The earliest time for the next chunk.
  [[nodiscard]] Instant ready_at() const;
  // Returns the maximum size of a chunk. At the configured rate, a chunk of that size is sent in a fraction of a
  // second. So no follower waits long for its next chunk.
  [[nodiscard]] uint32_t PieceBytesMax() const;
  // Charges `bytes` that are sent now. `now` must not be before ready_at().
  void Spend(Instant now, uint64_t bytes);
  // Charges the next free turn, which may lie ahead.
  SnapshotTurn Book(Instant now, uint32_t bytes_max);

 private:
  uint64_t rate_;
  Instant paid_at_;  // when the bytes sent so far would finish at the configured rate
};

class Snapshots {
 public:
  Snapshots(CoreState& state, Roles& roles)
      : state_(state), roles_(roles), snapshot_budget_(state.config.snapshot_bytes_per_second) {}

  // Checks that the recovered log continues from the newest snapshot. If not, halts the node and returns false.
  bool CheckRecovered();
  LogPosition snapshot() const;
  // The snapshot that a follower is told to fetch. {0, 0} makes it ask again. Reports Effects::snapshot_wanted.
  LogPosition ForFollower();
  // The same for a follower that hasn't asked. It may be dead, so nothing is made for it.
  LogPosition Available() const;
  void Offer(const SnapshotInfo& info) { offered_ = info; }
  void SnapshotTaken(const SnapshotInfo& info, LogPosition trim_to);
  void SnapshotDamaged(LogPosition id);
  // Returns true if the follower needs a snapshot. That is the case if the leader has trimmed records that the follower
  // must fetch, or records that the leader needs for comparing the two logs.
  bool NeedsSnapshot(const FetchRequest& request) const;
  void On(const Message& message, const SnapshotRequest& request);
  SendBudget& budget() { return snapshot_budget_; }
  // Starts the chunk reads that are allowed now.
  void ReadSnapshots(Leader& role);
  void SnapshotChunkRead(uint64_t id, absl::StatusOr<SnapshotChunk> chunk);
  // Makes `info` this node's only snapshot. Call it for a snapshot that was found at startup or came from the leader.
  void ReplaceAll(const SnapshotInfo& info) { kept_ = {info}; }

 private:
  const SnapshotInfo* FindSnapshot(LogPosition id) const;
  SnapshotResponse SnapshotAnswer(PeerError error, const SnapshotRequest& request) const;
  void AnswerPiece(Leader& role, const Message& message, absl::StatusOr<SnapshotChunk> chunk);

  CoreState& state_;
  Roles& roles_;

  std::vector<SnapshotInfo> kept_;  // newest first; at most two, as a follower may still be downloading the older one
  SnapshotInfo offered_;            // see EngineConfig::offers_on_demand
  SendBudget snapshot_budget_;      // kept after leadership ends, because sent chunks may still be in flight
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_SNAPSHOTS_H_
