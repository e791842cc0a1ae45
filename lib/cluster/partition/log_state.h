// File: cluster/partition/log_state.h
//
// LogState is the in-memory state of one replica's log: its offsets, leader epochs, producers, and waiting readers.
// LogState holds no records. The replica keeps this state when it changes between leader and follower.
//
// The log is on this replica's disk up to the "durable" offset. The offsets always satisfy these conditions:
//   start <= last stable <= high watermark <= end
//   durable <= end
//
// A range of offsets is "damaged" if its batches are corrupt or missing on disk.
//
// The log starts out "closed". Open loads the state that the caller has read from disk. Truncate closes the log, so the
// caller must call Open again after a truncation.
//
// Calls must come from one thread at a time.
#ifndef QUORATE_CLUSTER_PARTITION_LOG_STATE_H_
#define QUORATE_CLUSTER_PARTITION_LOG_STATE_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "cluster/partition/events.h"
#include "quorate/environment.h"
#include "quorate/types.h"
#include "wire/errors.h"

namespace quorate::partition {

// WaitingWrites holds the writes that wait for their acknowledgement. WaitingReaders holds the readers that wait for
// data. Each write or reader waits until the partition reaches some offset. The caller identifies each write or reader
// by a "token", which is a number of the caller's choice. Only one thread at a time may use each object.

class WaitingWrites {
 public:
  // Adds a write that succeeds when the partition reaches the offset `needed`. If `deadline` comes first, the write
  // fails with REQUEST_TIMED_OUT. In both cases, the result carries the offset `reported`.
  void Add(uint64_t token, Offset needed, Offset reported, Instant deadline);
  void Reach(Offset reached, std::vector<Finished>* out);
  void Expire(Instant now, std::vector<Finished>* out);
  void FailAll(wire::ErrorCode error, std::vector<Finished>* out);
  // Returns a time that is no later than the earliest deadline.
  [[nodiscard]] Instant next_deadline() const { return next_deadline_; }
  [[nodiscard]] size_t size() const { return writes_.size() - first_; }

 private:
  struct Write {
    uint64_t token = 0;
    Offset needed;
    Offset reported;
    Instant deadline;
  };
  void ForgetSpent();

  std::vector<Write> writes_;  // sorted by `needed`; the entries before index `first_` are finished
  size_t first_ = 0;
  Instant next_deadline_ = Instant::Infinite();
};

class WaitingReaders {
 public:
  // Registers the reader `token` for one wake-up. `limit` selects the log end, the high watermark or the last stable
  // offset. The reader is woken as soon as the selected offset exceeds `after`.
  void Add(uint64_t token, ReadLimit limit, Offset after);
  void Remove(uint64_t token);
  void Reach(ReadLimit limit, Offset reached, std::vector<uint64_t>* out);
  void WakeAll(std::vector<uint64_t>* out);
  [[nodiscard]] bool empty() const { return readers_.empty(); }

 private:
  struct Reader {
    uint64_t token = 0;
    ReadLimit limit = ReadLimit::kEnd;
    Offset after;
  };
  std::vector<Reader> readers_;
};

class LogState {
 public:
  void Open(StoredLog log, Effects* out);
  void Close() { open_ = false; }

  // The batch must already have its offsets and its leader epoch. Producers::Observe explains `is_backlog`.
  void Append(const BatchInfo& batch, int64_t wall_ms, bool is_backlog = false);
  void BeginEpoch(int32_t epoch, Offset start) { epochs_.Begin(epoch, start); }
  void OnDurable(Offset end) { durable_ = std::max(durable_, std::min(end, end_)); }
  void SetWatermark(Offset offset, Effects* out);
  void AdvanceLogStart(Offset offset, Effects* out);
  void OnStartDurable(Offset start);
  void Truncate(Offset offset, Effects* out, bool sets_aside = false);
  void Reset(Offset offset, Effects* out);

  // Replaces the list of damaged offset ranges. The ranges are clipped to the log's start and end.
  void SetDamage(std::vector<OffsetRange> damaged);
  [[nodiscard]] const std::vector<OffsetRange>& damaged() const { return damaged_; }
  // Returns the first undamaged offset at or after `offset`.
  [[nodiscard]] Offset SkipDamage(Offset offset) const;

  // The producer state is built from the log's batches. The state is "partial" if it lacks some batches because they
  // were damaged. A partial state becomes "outdated" when any of those batches is repaired. It must then be rebuilt.
  [[nodiscard]] bool producers_partial() const { return producers_partial_; }
  [[nodiscard]] bool producers_outdated() const { return producers_outdated_; }
  [[nodiscard]] bool IsStillDamaged(const Producers::Hole& hole) const {
    return SkipDamage(std::max(hole.begin, start_)) >= hole.end;
  }

  // Returns nullopt if a reader may read at the offset `from`. `last_epoch` is the leader epoch of the reader's
  // previous record (K-R11). In two cases, the function returns the response for the reader instead:
  // * The offset `from` is out of range.
  // * The reader's log diverges from this log before that offset.
  [[nodiscard]] std::optional<ReadPlan> CheckHistory(Offset from, int32_t last_epoch) const;
  void CheckInvariants() const;

  [[nodiscard]] bool open() const { return open_; }
  [[nodiscard]] Offset start() const { return start_; }
  [[nodiscard]] Offset high_watermark() const { return high_watermark_; }
  // The result is never below the log start offset, even if an open transaction's first records were deleted.
  [[nodiscard]] Offset last_stable() const { return std::max(start_, producers_.LastStable(high_watermark_)); }
  [[nodiscard]] Offset end() const { return end_; }
  [[nodiscard]] Offset durable() const { return durable_; }
  [[nodiscard]] Offset durable_start() const { return durable_start_; }
  [[nodiscard]] const EpochList& epochs() const { return epochs_; }
  [[nodiscard]] const Producers& producers() const { return producers_; }
  [[nodiscard]] Producers& producers() { return producers_; }
  [[nodiscard]] WaitingReaders& readers() { return readers_; }

 private:
  bool open_ = false;
  Offset start_;
  // The log start offset that is stored on disk. This replica sends durable_start_ to other replicas, because start_
  // can move back after a crash.
  Offset durable_start_;
  Offset high_watermark_;
  Offset durable_;
  Offset end_;
  EpochList epochs_;
  Producers producers_;
  WaitingReaders readers_;
  std::vector<OffsetRange> damaged_;
  bool producers_partial_ = false;
  bool producers_outdated_ = false;
};

}  // namespace quorate::partition

#endif  // QUORATE_CLUSTER_PARTITION_LOG_STATE_H_
