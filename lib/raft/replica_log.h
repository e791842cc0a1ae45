// This replica's log as the core knows it: bounds, epochs, voter sets, the newest batches - and what to do to
// the real one.
//
// The core never sees the disk. It appends and truncates here, which updates what is known at once (the latest voter
// set is in force as soon as it is appended) and records operations for the driver; the driver reports how far the log
// is *durable*, which is the only position that anybody may be told (M-13, I-12).
//
// A truncation and a completion of an earlier append may cross (F-D13): "durable up to 100" may speak of bytes
// that have been cut since. Hence the generation, which each truncation moves: a report of an older one is ignored.
// Putting a snapshot in the place of the log (M-22) is one more of these.
#ifndef QUORATE_RAFT_REPLICA_LOG_H_
#define QUORATE_RAFT_REPLICA_LOG_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <vector>

#include "absl/status/status.h"
#include "quorate/batch.h"
#include "quorate/raft/core.h"
#include "quorate/types.h"
#include "raft/lineage.h"
#include "raft/voter_set.h"

namespace quorate::raft {

// ---- Epoch index ----------------------------------------------------------------------------------------------------
//
// Where each epoch starts in the log: what two replicas compare to find the point from which their logs differ.
//
// A leader is asked "your record before offset X has epoch E: is it mine too?" and can answer from this index
// without reading the log (KIP-595, log reconciliation). Because an epoch has one leader and a leader only
// appends (Raft section 5.3), two logs that both hold the last record of an epoch agree on everything before it.
// One entry per epoch, not per batch: a few bytes for each election that ever was.
//
// A log that begins behind a snapshot still knows the epoch of the record before its first: it is part of the
// snapshot's name, and enough to compare the log with others (M-03) also when nothing follows the snapshot. About
// earlier records it knows nothing, and says so.

class EpochIndex {
 public:
  EpochIndex() = default;
  // Of a log that begins at `start`.
  explicit EpochIndex(std::vector<RecoveredState::EpochStart> entries, LogPosition start = {});

  // A batch of `epoch` begins at `offset`, the end of the log. Epochs never fall.
  void Assign(Epoch epoch, Offset offset);
  // Forgets what starts at or above `end`, which is not below the log's start.
  void TruncateTo(Offset end);
  // The log begins at `start` from now on; that is in it.
  void TrimTo(LogPosition start);
  // The log is empty and begins at `start`.
  void ResetTo(LogPosition start);

  // Of the record before the log's end, also when that is only in a snapshot. 0 if there never was one.
  [[nodiscard]] Epoch LastEpoch() const { return entries_.empty() ? start_.epoch : entries_.back().epoch; }
  // The largest epoch of this log, or of the record before it, that is at most `epoch`, and the offset where it ends.
  // If there is none: epoch 0 and offset 0, because where the logs part isn't known here.
  [[nodiscard]] LogPosition EndOffsetFor(Epoch epoch, Offset log_end) const;
  // The epoch of the record at `offset`, which is in the log, or the one before it.
  [[nodiscard]] Epoch EpochAt(Offset offset) const;

 private:
  LogPosition start_;
  std::vector<RecoveredState::EpochStart> entries_;  // epochs and offsets both strictly ascending
};

// ---- Replica log ----------------------------------------------------------------------------------------------------

// The newest batches, in memory: what a leader pushes to followers that keep up, and what every node applies,
// without reading the disk. Bounded in bytes, oldest out first; the last batch always stays, however large.
// A cache and nothing more: whatever isn't here is read from the log.
class LogTail {
 public:
  explicit LogTail(size_t bytes_max) : bytes_max_(bytes_max) {}

  // Continues what is there without a gap.
  void Append(Batch batch);
  // Forgets the batches that reach beyond `end`.
  void TruncateTo(Offset end);
  // Forgets the batches that end at or below `start`.
  void TrimTo(Offset start);

  // Whole batches from `from` on, at most `bytes_max` but at least one. Empty when no batch here begins at `from`.
  [[nodiscard]] std::vector<Batch> Read(Offset from, size_t bytes_max) const;
  // A batch here has records on both sides of `offset`.
  [[nodiscard]] bool Splits(Offset offset) const;
  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  size_t bytes_max_;
  size_t bytes_ = 0;
  std::deque<Batch> batches_;
};

class ReplicaLog {
 public:
  // Everything that was recovered is durable.
  ReplicaLog(const RecoveredState& recovered, VoterSet initial_voters, size_t tail_bytes_max);

  // Where it begins; what lies below is in a snapshot.
  [[nodiscard]] LogPosition start() const { return start_; }
  [[nodiscard]] LogPosition end() const { return {epochs_.LastEpoch(), end_}; }
  [[nodiscard]] Offset end_offset() const { return end_; }
  [[nodiscard]] Offset durable_end() const { return durable_end_; }
  [[nodiscard]] uint64_t generation() const { return generation_; }
  [[nodiscard]] const VoterSet& voters() const { return voters_.Latest(); }
  [[nodiscard]] const VoterSet* voters_before(Offset committed) const { return voters_.BeforeUncommitted(committed); }
  [[nodiscard]] bool has_voters_record() const { return voters_.has_record(); }
  [[nodiscard]] const VoterHistory& voter_history() const { return voters_; }
  [[nodiscard]] const EpochIndex& epochs() const { return epochs_; }
  [[nodiscard]] const Lineage& lineage() const { return lineage_; }
  [[nodiscard]] const LogTail& tail() const { return tail_; }
  // The checksum of the epoch's first batch; 0 if this replica hasn't seen it.
  [[nodiscard]] uint32_t fingerprint(Epoch epoch) const;
  // Takes the fingerprint of an epoch whose first batch is behind a snapshot. A known one stays.
  void LearnFingerprint(Epoch epoch, uint32_t fingerprint);
  // Whether it has records of the application. A snapshot counts as such records.
  [[nodiscard]] bool has_data() const { return first_data_ != kNoOffset; }
  void SnapshotTaken() { first_data_ = Offset(0); }
  // This log, or the snapshot before it, contains everything that a snapshot of `position` stands for.
  [[nodiscard]] bool Covers(LogPosition position) const { return position.end <= end_ && !Contradicts(position); }
  // Committed records are in the log, or in the snapshot before it (I-10, I-11): anything else stops the node.
  void CheckCommitted(Offset high_watermark) const;
  // It reaches to `position`, but the record before that has another epoch here.
  [[nodiscard]] bool Contradicts(LogPosition position) const;

  // Continues the log. Refuses, and changes nothing, when `batch` doesn't begin at the end, its epoch is below the
  // last, or it is a control batch that can't be read.
  absl::Status Append(Batch batch);
  // `new_end` is not below the start.
  void TruncateTo(Offset new_end);
  // A snapshot covers what lies below `start`, which this log has. The driver trims the real log.
  void TrimTo(LogPosition start);
  // Drops everything for a snapshot that ends at `start`, which is not below the present one. It isn't told as durable
  // before the driver says so.
  void ResetTo(LogPosition start, const RecoveredState::VotersAt& of_snapshot);
  void SetInitialVoters(VoterSet voters) { voters_.SetInitial(std::move(voters)); }
  // Drops the batches below `end` from memory only. Returns the bytes that stay.
  size_t TrimTail(Offset end) {
    tail_.TrimTo(end);
    return tail_.bytes();
  }
  // True when the durable end moved.
  bool Durable(Offset durable_end, uint64_t generation);

  // The operations on the log that the driver owes since the last call, in order.
  std::vector<LogOperation> TakeOperations();

 private:
  LogPosition start_;
  Offset end_;
  Offset durable_end_;
  Offset first_data_;
  uint64_t generation_ = 1;
  EpochIndex epochs_;
  std::map<Epoch, uint32_t> fingerprints_;  // they outlast the trimming of their batches
  Lineage lineage_;
  VoterHistory voters_;
  LogTail tail_;
  std::vector<LogOperation> operations_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_REPLICA_LOG_H_
