// File: quorum/state/apply/commit_feed.h
//
// Passes committed batches to the CommitSink, which applies them to the state machine. The batches go in chunks, and
// only a few chunks are in flight at a time. If the log begins with a snapshot, the sink gets the snapshot first. This
// class also detects a sink that is stuck.
//
// All calls must run on the engine's strand (its serial executor).
#ifndef QUORATE_QUORUM_STATE_APPLY_COMMIT_FEED_H_
#define QUORATE_QUORUM_STATE_APPLY_COMMIT_FEED_H_

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "quorum/pending.h"
#include "quorum/snapshot_schedule.h"
#include "quorum/state/state_context.h"

namespace quorate::quorum {

class CommitFeed {
 public:
  // `on_log_replaced` runs when the sink won't get the records that it still lacks.
  CommitFeed(StateContext& context, SnapshotSchedule& snapshot_schedule, PendingProposals& proposals,
             absl::AnyInvocable<void()> on_log_replaced)
      : context_(context),
        snapshot_schedule_(snapshot_schedule),
        proposals_(proposals),
        on_log_replaced_(std::move(on_log_replaced)) {}

  // The state machine takes so many records in one call. Any thread may say so.
  void NoteCallSize(size_t records) { call_records_.store(records, std::memory_order_relaxed); }
  // For a sink that wakes a thread for each chunk. In a row of small commits, a follower then passes several at once.
  void SpareWakeUps() { spares_wake_ups_ = true; }
  // `is_awaited`: a write or a read at this member waits for the state machine.
  // `yields`: the sink gets one chunk at a time, because it keeps its thread for all that it has.
  void FeedSink(bool is_awaited, bool yields);
  [[nodiscard]] Instant NextDeadline() const { return std::min(ApplyStallDeadline(), rest_ends_at_); }
  void Applied(Offset end);
  // The sink has finished a part of its work, such as one file of a checkpoint.
  void Progressed() { apply_moved_at_ = context_.Now(); }
  // The sink has come to `end` within its chunks. Reads and snapshots wait for Applied.
  void Reached(Offset end, bool is_inside_batch);
  [[nodiscard]] Offset reached() const { return std::max(reached_, applied_end_); }
  // The batches below it are applied whole, and committed in a database. Their writes may end.
  [[nodiscard]] Offset flushed() const { return std::max(flushed_, applied_end_); }
  // See read_watch.h.
  void SetReadsLag(bool lag);
  void NoteTrial(TrialPace pace);
  // For Core::NoteApplied. The core times only records, so reads or validations that lag pass for the last one.
  [[nodiscard]] Offset finished() const {
    return (OtherWorkLags() || context_.validation_lags) && !Applying() ? std::max(reached() - 1, Offset(0))
                                                                        : reached();
  }
  [[nodiscard]] absl::Duration ApplyAge() const;
  void WatchApply();
  void Install(LogPosition snapshot);
  void Loaded(LogPosition position);
  // Starts again at offset 0. The sink has seen only the quorum's own records, so its state stays valid.
  void Rewind();
  // Describes the feed's state, for a bug report.
  [[nodiscard]] std::string FeedText() const;
  [[nodiscard]] bool Applying() const { return chunks_in_flight_ > 0 || loading_; }
  [[nodiscard]] Offset applied_end() const { return applied_end_; }
  [[nodiscard]] Offset handed_out() const { return handed_out_; }
  [[nodiscard]] size_t bytes_in_flight() const { return bytes_in_flight_; }
  [[nodiscard]] uint64_t handed_out_bytes() const { return handed_out_bytes_; }
  [[nodiscard]] bool loading() const { return loading_; }
  [[nodiscard]] bool apply_stalled() const { return apply_stalled_; }

 private:
  static constexpr int kChunksInFlight = 4;

  // Reads wait for a trial, which is no sign of a slow member.
  [[nodiscard]] bool OtherWorkLags() const {
    return trial_ == TrialPace::kNone ? reads_lag_ : trial_ == TrialPace::kLate;
  }
  [[nodiscard]] bool SinkWorks() const;
  [[nodiscard]] Instant ApplyStallDeadline() const;
  [[nodiscard]] bool MayRest() const;
  void TrimTail();
  void CutToOneCall(std::vector<Batch>& batches) const;
  [[nodiscard]] bool IsRationed() const;
  void EndReplay();
  // Passes on the batches that end at or below `committed`, which is the high watermark at the time of the read.
  void HandOut(std::vector<Batch> batches, Offset committed);
  void ReadCommittedFromLog();
  void LoadNewest();
  void OpenNewest();

  StateContext& context_;
  SnapshotSchedule& snapshot_schedule_;
  PendingProposals& proposals_;
  absl::AnyInvocable<void()> on_log_replaced_;

  Offset handed_out_;  // all batches below this offset have been passed to the sink
  // A faulty leader may put the high watermark in the middle of a batch. That batch doesn't count as committed yet
  // (F-N17). This field remembers such a high watermark, so that FeedSink doesn't read the batch again until the high
  // watermark moves.
  Offset high_watermark_in_batch_ = kNoOffset;
  uint64_t handed_out_bytes_ = 0;
  Offset applied_end_;
  Offset reached_;
  Offset flushed_;
  int chunks_in_flight_ = 0;
  std::array<size_t, kChunksInFlight> chunk_bytes_ = {};  // of those, oldest first
  size_t bytes_in_flight_ = 0;
  bool replays_ = false;        // the turn of Work::kReplay is in use
  int rewound_chunks_ = 0;      // those in flight that are from before Rewind
  Instant apply_moved_at_;      // when the sink last started or finished a piece of work
  bool apply_stalled_ = false;  // the value that was last reported to the core and the sink
  bool reads_lag_ = false;
  TrialPace trial_ = TrialPace::kNone;
  bool reading_committed_ = false;
  uint64_t feed_generation_ = 0;  // incremented by Install, to discard the results of older log reads
  bool loading_ = false;          // the sink is loading a snapshot
  bool loads_checkpoint_ = false;
  std::optional<LogPosition> load_;  // the snapshot to load next

  std::atomic<size_t> call_records_{SIZE_MAX};
  bool spares_wake_ups_ = false;
  Instant handed_out_at_;
  Instant rest_ends_at_ = Instant::Infinite();
  // The values of handed_out_ and handed_out_bytes_ at the last TrimTail.
  Offset handed_out_at_trim_;
  uint64_t bytes_at_trim_ = 0;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_APPLY_COMMIT_FEED_H_
