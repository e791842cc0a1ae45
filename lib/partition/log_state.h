// File: partition/log_state.h
//
// The log of one replica without its bytes: offsets, leader epochs, producers, and the readers that wait for more. It
// outlives the replica's roles.
//
// start <= last stable <= high watermark <= end, and `durable` <= end: up to there this replica's own log is on disk.
//
// The log is closed until it is first read, and during a truncation (Truncate). Open supplies its state.
//
// One thread at a time.
#ifndef QUORATE_PARTITION_LOG_STATE_H_
#define QUORATE_PARTITION_LOG_STATE_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "partition/events.h"

namespace quorate::partition {

class LogState {
 public:
  void Open(StoredLog log, Effects* out);
  void Close() { open_ = false; }

  // The batch has its offsets and its leader epoch.
  void Append(const BatchInfo& batch, int64_t wall_ms);
  void BeginEpoch(int32_t epoch, Offset start) { epochs_.Begin(epoch, start); }
  void OnDurable(Offset end) { durable_ = std::max(durable_, std::min(end, end_)); }
  void SetWatermark(Offset offset, Effects* out);
  void RaiseStart(Offset offset, Effects* out);
  void OnStartDurable(Offset start);
  void Truncate(Offset offset, Effects* out);
  void Reset(Offset offset, Effects* out);

  // Replaces the known damage. Only the part between start and end counts.
  void SetDamage(std::vector<OffsetRange> damaged);
  [[nodiscard]] const std::vector<OffsetRange>& damaged() const { return damaged_; }
  // The first offset from `offset` on that lies in no damaged range.
  [[nodiscard]] Offset SkipDamage(Offset offset) const;

  // The response for a reader whose log diverges from this one before `from`, if it does. `last_epoch` is that of the
  // reader's previous record (K-R11).
  [[nodiscard]] std::optional<ReadPlan> CheckHistory(Offset from, int32_t last_epoch) const;
  void CheckInvariants() const;

  [[nodiscard]] bool open() const { return open_; }
  [[nodiscard]] Offset start() const { return start_; }
  [[nodiscard]] Offset high_watermark() const { return high_watermark_; }
  [[nodiscard]] Offset last_stable() const { return producers_.LastStable(high_watermark_); }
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
  Offset durable_start_;  // the start that is reported to others, so that no deleted record comes back
  Offset high_watermark_;
  Offset durable_;
  Offset end_;
  EpochList epochs_;
  Producers producers_;
  WaitingReaders readers_;
  std::vector<OffsetRange> damaged_;
};

}  // namespace quorate::partition

#endif  // QUORATE_PARTITION_LOG_STATE_H_
