// File: quorum/state/apply/read_watch.h
//
// Makes reads and queries count as the state machine's work (M-161), so that one which hangs is treated like an Apply
// that hangs, also while no record waits.
//
// Timing each read on the strand would cost a turn of it. Instead, a periodic look that finds open reads queues an
// empty task behind them. If that task hasn't run by the next look, the reads lag, until it has.
//
// Begin and End may run on any thread.
#ifndef QUORATE_QUORUM_STATE_APPLY_READ_WATCH_H_
#define QUORATE_QUORUM_STATE_APPLY_READ_WATCH_H_

#include <atomic>
#include <cstdint>

#include "quorum/context/engine_context.h"
#include "quorum/state/apply/commit_feed.h"

namespace quorate::quorum {

class ReadWatch {
 public:
  ReadWatch(EngineContext& context, CommitFeed& feed) : context_(context), feed_(feed) {}

  // A read is about to be queued on `apply`, which lives until the engine has stopped.
  void Begin(Executor* apply);
  void End() { --open_; }

 private:
  enum class Marker : uint8_t { kNone, kQueued, kLate };

  void LookLater(Executor* apply);
  void Look(Executor* apply);

  EngineContext& context_;
  CommitFeed& feed_;
  std::atomic<int64_t> open_{0};
  std::atomic<bool> is_watching_{false};  // a look or a late marker is pending
  Marker marker_ = Marker::kNone;         // on the strand
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_APPLY_READ_WATCH_H_
