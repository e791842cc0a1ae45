// File: quorum/state/apply/catch_up.h
//
// Decides whether the state machine has applied what was committed when this member last started or installed a
// snapshot, and has then worked off what was committed meanwhile (M-120). A member that lags later stays ready. That
// lag is measured too.
//
// All calls must run on the engine's strand (its serial executor).
#ifndef QUORATE_QUORUM_STATE_APPLY_CATCH_UP_H_
#define QUORATE_QUORUM_STATE_APPLY_CATCH_UP_H_

#include <optional>
#include <string>

#include "quorum/context/engine_context.h"
#include "quorum/state/apply/commit_feed.h"
#include "raft/apply_backlog.h"

namespace quorate::quorum {

// A call with the default timeout fails on a member whose state machine lags by more.
inline constexpr absl::Duration kApplyLagMax = absl::Seconds(5);

class CatchUp {
 public:
  CatchUp(const EngineContext& context, const CommitFeed& feed) : context_(context), feed_(feed) {}

  void AfterEvents() {
    if (!has_state_) has_state_ = HasReachedGoal();
    if (has_state_ && !is_done_) is_done_ = HasClosedGap();
    if (has_state_) MeasureLag();
  }
  // The applied state is being replaced.
  void BeginAgain() {
    has_state_ = is_done_ = false;
    shortest_round_ = absl::InfiniteDuration();
    goal_.reset();
    backlog_ = {};
    round_end_ = {};
  }
  [[nodiscard]] bool has_state() const { return has_state_ && !NeedsSnapshot(); }
  [[nodiscard]] bool is_done() const { return is_done_; }
  // What the member still has to do; empty if it has caught up.
  [[nodiscard]] std::string Describe() const;
  // How long committed records wait to be applied; zero until the member has the state.
  [[nodiscard]] absl::Duration Lag() const { return backlog_.Lag(context_.Now()); }
  [[nodiscard]] absl::Duration LastingLag() const { return backlog_.LastingLag(); }

 private:
  void MeasureLag();
  bool HasReachedGoal();
  bool HasClosedGap();
  [[nodiscard]] bool NeedsSnapshot() const;

  const EngineContext& context_;
  const CommitFeed& feed_;
  bool has_state_ = false;
  bool is_done_ = false;
  std::optional<Offset> goal_;
  Instant goal_set_at_;
  absl::Duration shortest_round_ = absl::InfiniteDuration();  // a round is the time for one goal
  Instant shortest_at_;
  raft::ApplyBacklog backlog_;
  Offset round_end_;  // of `backlog_`, so that only the start of a round reads the clock
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_APPLY_CATCH_UP_H_
