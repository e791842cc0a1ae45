// File: quorum/apply/catch_up.h
//
// Decides whether the state machine has applied what was committed when this member last started or installed a
// snapshot (M-120). The goal is fixed once, so a member that merely lags stays caught up. That lag is measured too.
//
// All calls must run on the engine's strand (its serial executor).
#ifndef QUORATE_QUORUM_APPLY_CATCH_UP_H_
#define QUORATE_QUORUM_APPLY_CATCH_UP_H_

#include <optional>
#include <string>

#include "quorum/apply/commit_feed.h"
#include "quorum/engine_context.h"
#include "raft/apply_backlog.h"

namespace quorate::quorum {

class CatchUp {
 public:
  CatchUp(const EngineContext& context, const CommitFeed& feed) : context_(context), feed_(feed) {}

  void AfterEvents() {
    if (!is_done_) is_done_ = HasReachedGoal();
    if (is_done_) MeasureLag();
  }
  // The applied state is being replaced.
  void BeginAgain() {
    is_done_ = false;
    goal_.reset();
    backlog_ = {};
    round_end_ = {};
  }
  // What the member still has to do; empty if it has caught up.
  [[nodiscard]] std::string Describe() const;
  // How long committed records wait to be applied; zero until the member has caught up.
  [[nodiscard]] absl::Duration Lag() const { return backlog_.Lag(context_.Now()); }

 private:
  void MeasureLag();
  bool HasReachedGoal();
  [[nodiscard]] bool NeedsSnapshot() const;

  const EngineContext& context_;
  const CommitFeed& feed_;
  bool is_done_ = false;
  std::optional<Offset> goal_;
  raft::ApplyBacklog backlog_;
  Offset round_end_;  // of `backlog_`, so that only the start of a round reads the clock
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_APPLY_CATCH_UP_H_
