// File: raft/apply_backlog.h
//
// Measures how far this replica's state machine trails the committed log. candidacy.h says what follows from that.
//
// The measure is time, because a number of records would suit only one state machine. Applying is timed in *rounds*. A
// round's target is the high watermark when the round begins, and what is committed meanwhile belongs to the next one.
// A round is timed from the commit of its target.
//
// A driver that never reports its state machine's position has no backlog. Single-threaded.
#ifndef QUORATE_RAFT_APPLY_BACKLOG_H_
#define QUORATE_RAFT_APPLY_BACKLOG_H_

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/types.h"

namespace quorate::raft {

// With this lag a replica is busy: as a leader, it would cost more than another election does.
inline constexpr absl::Duration kBusyLag = absl::Milliseconds(300);
// With this one a leader is slow. Followers that are slow at the same records have said so by then.
inline constexpr absl::Duration kSlowLag = absl::Milliseconds(600);

class ApplyBacklog {
 public:
  void Note(Instant now, Offset applied, Offset committed, Offset log_end) {
    recovered_end_ = applied_.has_value() ? std::min(recovered_end_, log_end) : log_end;
    applied_ = applied;
    if (std::exchange(committed_, committed) != committed || !round_.has_value()) committed_at_ = now;
    if (round_.has_value()) {
      if (applied < std::min(round_->target, committed)) return;
      previous_ = now - round_->began;
      ended_at_ = now;
      round_.reset();
    }
    if (applied >= committed) return;
    if (now - ended_at_ > kPauseMax) previous_ = absl::ZeroDuration();
    round_ = Round{.target = committed, .began = committed_at_};
  }

  // Whether records below `end` are still to be applied.
  [[nodiscard]] bool Lacks(Offset end) const { return applied_.has_value() && *applied_ < end; }
  // Whether the log that the replica started with is still to be applied. It may not know yet how much is committed.
  [[nodiscard]] bool Replays() const { return Lacks(recovered_end_); }
  // How long committed records wait to be applied; zero if none do. A slow round counts until the next one has ended.
  [[nodiscard]] absl::Duration Lag(Instant now) const {
    return round_.has_value() ? std::max(previous_, now - round_->began) : absl::ZeroDuration();
  }
  // How long the round before the present one took; zero if no records wait. One slow record doesn't show while it
  // runs.
  [[nodiscard]] absl::Duration LastingLag() const { return round_.has_value() ? previous_ : absl::ZeroDuration(); }
  // When the lag reaches `lag` unless the round ends. That may be in the past.
  [[nodiscard]] Instant Reaches(absl::Duration lag) const {
    if (!round_.has_value()) return Instant::Infinite();
    return previous_ >= lag ? round_->began : round_->began + lag;
  }

 private:
  // A state machine that only waits for the next commit is as slow as it was.
  static constexpr absl::Duration kPauseMax = absl::Milliseconds(200);

  struct Round {
    Offset target;
    Instant began;
  };

  std::optional<Offset> applied_;
  Offset recovered_end_;  // the log's end at the first report, or where a truncation has cut it since
  std::optional<Round> round_;
  absl::Duration previous_;  // how long the round before took
  Instant ended_at_;         // of that round
  Offset committed_;
  Instant committed_at_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_APPLY_BACKLOG_H_
