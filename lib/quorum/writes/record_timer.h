// File: quorum/writes/record_timer.h
//
// Writes the state machine's scheduled record when its time has come (StateMachine::NextScheduledRecord).
//
// The timers are part of the replicated state, and this class holds only a copy of the earliest one, for one epoch.
// So a failover loses none: the next leader asks its own state machine (M-116).
//
// Use it only on the engine's strand, unless a method says otherwise.
#ifndef QUORATE_QUORUM_WRITES_RECORD_TIMER_H_
#define QUORATE_QUORUM_WRITES_RECORD_TIMER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "quorate/state_machine.h"
#include "quorum/writes/calls.h"
#include "quorum/writes/voter_clocks.h"

namespace quorate::quorum {

using NextRecord = absl::StatusOr<std::optional<ScheduledRecord>>;

class RecordTimer {
 public:
  RecordTimer(EngineContext& context, Calls& calls, const VoterClocks& clocks)
      : context_(context), calls_(calls), clocks_(clocks) {}

  // `ask` has the apply thread ask the state machine, and pass the response to Report.
  void AskBy(std::function<void()> ask) { ask_ = std::move(ask); }
  // The caller then asks the state machine by itself, because it has a task on the apply thread anyway.
  void SetLeadership(const Leadership& leadership);
  // The epoch for which the state machine is to be asked; zero if it isn't. Any thread may call it.
  [[nodiscard]] Epoch asks_in() const { return asks_in_; }
  // Only the apply thread calls it. Only news reach the strand, unless `is_awaited`. `log_time_ms` is the time of
  // the last applied record.
  void Report(Epoch epoch, NextRecord next, int64_t log_time_ms, bool is_awaited);

  void AfterEvents();
  [[nodiscard]] Instant NextDeadline() const { return look_at_; }

 private:
  enum class Failure : uint8_t { kNone, kAsking, kWriting, kWaiting };
  struct Reported {
    Epoch epoch;
    NextRecord next;
  };

  void Take(NextRecord next);
  void Look(Instant now);
  void Write();
  void OnWritten(const absl::Status& result, absl::Duration pause_after_failure);
  void AskAgainAfter(absl::Duration pause);
  void NoteFailure(Failure failure, const absl::Status& cause = {});

  EngineContext& context_;
  Calls& calls_;
  const VoterClocks& clocks_;
  std::function<void()> ask_;

  std::unique_ptr<Reported> reported_;  // apply thread; null stands for no timer, which costs an idle group nothing
  std::atomic<Epoch> asks_in_{Epoch()};
  std::atomic<int64_t> log_time_ms_{0};
  Epoch leads_in_;
  std::unique_ptr<ScheduledRecord> next_;
  absl::Time written_for_ = absl::InfiniteFuture();  // the time of the last timer that got a record
  int repetitions_ = 0;                              // the records that it has got since its first
  int long_failures_ = 0;                            // in a row; each doubles the next record's timeout
  bool is_writing_ = false;
  bool must_ask_ = false;  // once the pause is over
  Failure failure_ = Failure::kNone;
  Instant paused_until_;
  Instant look_at_ = Instant::Infinite();
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_RECORD_TIMER_H_
