// File: raft/apply_backlog.h
//
// Measures how far this replica's state machine trails the committed log. candidacy.h says what follows from that.
//
// The measure is time, because a number of records would suit only one state machine. Applying is timed in *rounds*. A
// round's target is the high watermark when the round begins, and what is committed meanwhile belongs to the next one.
//
// A driver that never reports its state machine's position has no backlog. Single-threaded.
#ifndef QUORATE_RAFT_APPLY_BACKLOG_H_
#define QUORATE_RAFT_APPLY_BACKLOG_H_

#include <algorithm>
#include <optional>

#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/types.h"

namespace quorate::raft {

class ApplyBacklog {
 public:
  void Note(Instant now, Offset applied, Offset committed, Offset log_end) {
    recovered_end_ = applied_.has_value() ? std::min(recovered_end_, log_end) : log_end;
    applied_ = applied;
    if (applied >= committed) return round_.reset();
    if (round_.has_value() && applied < round_->target) return;
    const absl::Duration previous = round_.has_value() ? now - round_->began : absl::ZeroDuration();
    round_ = Round{.target = committed, .began = now, .previous = previous};
  }

  [[nodiscard]] Offset applied() const { return applied_.value_or(kNoOffset); }
  // Whether records below `end` are still to be applied.
  [[nodiscard]] bool Lacks(Offset end) const { return applied_.has_value() && *applied_ < end; }
  // Whether the log that the replica started with is still to be applied. It may not know yet how much is committed.
  [[nodiscard]] bool Replays() const { return Lacks(recovered_end_); }
  // How long committed records wait to be applied; zero if none do. A slow round counts until the next one has ended.
  [[nodiscard]] absl::Duration Lag(Instant now) const {
    return round_.has_value() ? std::max(round_->previous, now - round_->began) : absl::ZeroDuration();
  }

 private:
  struct Round {
    Offset target;
    Instant began;
    absl::Duration previous;  // how long the round before took, if this one followed it without a pause
  };

  std::optional<Offset> applied_;
  Offset recovered_end_;  // the log's end at the first report, or where a truncation has cut it since
  std::optional<Round> round_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_APPLY_BACKLOG_H_
