// File: quorum/state/apply/local_call.h
//
// Marks application code that runs on one member alone: a read, a completion or a digest. A database adapter refuses
// writes from there, because the other members wouldn't make them.
#ifndef QUORATE_QUORUM_STATE_APPLY_LOCAL_CALL_H_
#define QUORATE_QUORUM_STATE_APPLY_LOCAL_CALL_H_

#include "quorate/state_machine.h"

namespace quorate::quorum {

// It lives on the calling thread's stack for as long as the call runs.
class LocalCall {
 public:
  explicit LocalCall(const StateMachine* machine);
  ~LocalCall();
  LocalCall(const LocalCall&) = delete;
  LocalCall& operator=(const LocalCall&) = delete;

  // Whether this thread is in such a call from the node of `machine`.
  static bool RunsFor(const StateMachine* machine);

 private:
  const StateMachine* const outer_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_APPLY_LOCAL_CALL_H_
