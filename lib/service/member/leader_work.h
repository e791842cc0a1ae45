// File: service/member/leader_work.h
//
// Runs QuorumMemberOptions::while_leading, and is its LeaderContext.
//
// The news of a leadership comes from the node's strand and not from the apply thread, so a slow state machine or read
// can't keep a deposed leader at work. Three threads take part, because each may be held by the application: one runs
// the function, one the callbacks of OnEnd, and one reports a run that outlasts its context.
//
// Thread-safe.
#ifndef QUORATE_SERVICE_MEMBER_LEADER_WORK_H_
#define QUORATE_SERVICE_MEMBER_LEADER_WORK_H_

#include <functional>
#include <memory>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/leader_context.h"
#include "quorate/quorum_node.h"

namespace quorate::service {

// A run that lasts this much longer than its context is a problem.
inline constexpr absl::Duration kLeaderWorkPatience = absl::Seconds(10);

class LeaderWork {
 public:
  using Work = std::function<void(LeaderContext&)>;

  // Call it before the node starts. The runs get the calling thread's signal mask. `node` outlives the result.
  static absl::StatusOr<std::unique_ptr<LeaderWork>> Create(QuorumNode* node, Work work, ExecutorFactory* executors);
  // Touches the node no more once it returns. A run that hasn't returned ends in the background.
  ~LeaderWork();

  // No run begins before this.
  void Begin();
  // Ends the context, and begins no further run.
  void End();
  // After End: whether the run and its callbacks have returned in time. The timeout may be infinite.
  bool AwaitRun(absl::Duration timeout);
  // Whether the calling thread is inside the run, or a callback of OnEnd.
  [[nodiscard]] bool RunsHere() const;

 private:
  struct State;
  class Context;

  LeaderWork() = default;

  std::shared_ptr<State> state_;
  std::unique_ptr<Executor> callbacks_;
  std::unique_ptr<Executor> watch_;
  std::unique_ptr<Executor> runner_;
};

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_MEMBER_LEADER_WORK_H_
