// File: quorum/catch_up.h
//
// Decides whether the state machine has applied what was committed when this member last started or installed a
// snapshot (M-120). The goal is fixed once, so a member that merely lags stays caught up.
//
// All calls must run on the engine's strand (its serial executor).
#ifndef QUORATE_QUORUM_CATCH_UP_H_
#define QUORATE_QUORUM_CATCH_UP_H_

#include <optional>
#include <string>

#include "quorum/commit_feed.h"
#include "quorum/engine_context.h"

namespace quorate::quorum {

class CatchUp {
 public:
  CatchUp(const EngineContext& context, const CommitFeed& feed) : context_(context), feed_(feed) {}

  void AfterEvents() {
    if (!is_done_) is_done_ = HasReachedGoal();
  }
  // The applied state is being replaced.
  void BeginAgain() {
    is_done_ = false;
    goal_.reset();
  }
  // What the member still has to do; empty if it has caught up.
  [[nodiscard]] std::string Describe() const;

 private:
  bool HasReachedGoal();
  [[nodiscard]] bool NeedsSnapshot() const;

  const EngineContext& context_;
  const CommitFeed& feed_;
  bool is_done_ = false;
  std::optional<Offset> goal_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CATCH_UP_H_
