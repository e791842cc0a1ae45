// File: quorum/commit_feed.h
//
// Hands committed batches to the sink, a few chunks at a time, and snapshots where the log begins with one. Notices a
// sink that doesn't come back.
//
// On the strand.
#ifndef QUORATE_QUORUM_COMMIT_FEED_H_
#define QUORATE_QUORUM_COMMIT_FEED_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "quorum/calls.h"
#include "quorum/engine_context.h"
#include "quorum/snapshot_schedule.h"

namespace quorate::quorum {

class CommitFeed {
 public:
  CommitFeed(EngineContext& context, SnapshotSchedule& snapshot_schedule, Calls& calls)
      : context_(context), snapshot_schedule_(snapshot_schedule), calls_(calls) {}

  void FeedSink();
  void Applied(Offset end);
  [[nodiscard]] absl::Duration ApplyAge() const;
  [[nodiscard]] Instant ApplyStallDeadline() const;
  void WatchApply();
  void Install(LogPosition snapshot);
  void Loaded(LogPosition position);
  // For a bug report.
  [[nodiscard]] std::string FeedText() const;
  [[nodiscard]] bool Applying() const { return chunks_in_flight_ > 0 || loading_; }
  [[nodiscard]] Offset applied_end() const { return applied_end_; }
  [[nodiscard]] bool loading() const { return loading_; }
  [[nodiscard]] bool apply_stalled() const { return apply_stalled_; }

 private:
  // Those that end at or below `committed`, as it was when the batches were read or asked for.
  void HandOut(std::vector<Batch> batches, Offset committed);
  void ReadCommittedFromLog();
  void LoadNewest();

  EngineContext& context_;
  SnapshotSchedule& snapshot_schedule_;
  Calls& calls_;

  Offset handed_out_;  // everything below went to the sink
  // A high watermark within a batch, which no sane leader tells: that batch isn't committed yet (F-N17).
  Offset high_watermark_in_batch_ = kNoOffset;
  Offset applied_end_;
  int chunks_in_flight_ = 0;
  Instant apply_moved_at_;      // the sink began with what it is at, or ended with what came before
  bool apply_stalled_ = false;  // as the core and the sink were told
  bool reading_committed_ = false;
  uint64_t feed_generation_ = 0;     // counts installs: what was read from the log before is dropped
  bool loading_ = false;             // the sink is at it
  std::optional<LogPosition> load_;  // what it has to load next
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_COMMIT_FEED_H_
