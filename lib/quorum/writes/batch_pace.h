// File: quorum/writes/batch_pace.h
//
// Decides whether a busy leader's next batch waits for the commit of the last one, and not only for its own sync.
//
// Each batch costs every voter a sync and several wake-ups, so fewer and larger batches leave more CPU time for the
// records. But the wait would halve the rate on a link that is slower than a sync. So the leader times its large
// batches, and waits only while most of their commits follow closely on its own sync.
//
// It has no clock. Not thread-safe.
#ifndef QUORATE_QUORUM_WRITES_BATCH_PACE_H_
#define QUORATE_QUORUM_WRITES_BATCH_PACE_H_

#include <algorithm>
#include <cstdint>

#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/types.h"

namespace quorate::quorum {

class BatchPace {
 public:
  // With fewer records in a batch, the CPU isn't the bound, and the callers keep their latency.
  static constexpr int64_t kBusyRecords = 16;
  // A commit is prompt if it follows the leader's sync within this time, and within the length of that sync.
  static constexpr absl::Duration kPromptWithin = absl::Microseconds(500);
  // A commit that is this late isn't awaited any longer. No timer ends the wait, but the next event does.
  static constexpr absl::Duration kPatience = absl::Milliseconds(2);

  void Appended(Instant now, Offset end, int64_t records) {
    if (records < kBusyRecords || is_timing()) return;
    end_ = end;
    appended_at_ = now;
    synced_at_ = Instant::Infinite();
  }

  // Call Observe after every few events while this is true.
  [[nodiscard]] bool is_timing() const { return end_ != kNoOffset; }
  void Observe(Instant now, Offset durable_end, Offset high_watermark) {
    if (durable_end >= end_) synced_at_ = std::min(synced_at_, now);
    const absl::Duration late = now - std::min(synced_at_, now);
    if (high_watermark < end_ && late < kPatience) return;
    const bool is_prompt = late <= std::min(kPromptWithin, synced_at_ - appended_at_);
    score_ = std::clamp(score_ + (is_prompt ? 1 : -1), -kScoreMax, kScoreMax);
    end_ = kNoOffset;
  }

  [[nodiscard]] bool awaits_commit() const { return is_timing() && score_ > 0; }

 private:
  static constexpr int kScoreMax = 4;

  Offset end_ = kNoOffset;  // of the batch that is being timed
  Instant appended_at_;
  Instant synced_at_;
  int score_ = -kScoreMax;  // rises with a prompt commit, and falls with another
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_BATCH_PACE_H_
