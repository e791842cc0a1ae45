// File: quorum/context/inline_executor.h
//
// The apply thread of a state machine that never blocks (StateMachine::never_blocks).
//
// A task that is posted inside a SendScope runs on the posting thread when that scope ends, which saves a wake-up. By
// then the thread has left the engine's strand, and holds no lock. The engine opens such a scope where it learns of
// commits. Other tasks go to a real thread, so a callback never runs inside the application's own call.
//
// Thread-safe. Tasks run one at a time, in order.
#ifndef QUORATE_QUORUM_CONTEXT_INLINE_EXECUTOR_H_
#define QUORATE_QUORUM_CONTEXT_INLINE_EXECUTOR_H_

#include <memory>
#include <optional>

#include "base/recognizable.h"
#include "base/send_scope.h"
#include "quorate/environment.h"

namespace quorate::quorum {

class InlineScope {
 public:
  explicit InlineScope(bool applies_inline) {
    if (applies_inline) scope_.emplace();
  }

 private:
  std::optional<SendScope> scope_;
};

class InlineExecutor final : public Recognizable<InlineExecutor, Executor> {
 public:
  explicit InlineExecutor(std::unique_ptr<Executor> thread);
  ~InlineExecutor() override;

  void Post(Task task) override;
  // For a task that may block.
  void PostToThread(Task task);
  TimerId PostAt(Instant when, Task task) override;
  bool Cancel(TimerId id) override { return thread_->Cancel(id); }

 private:
  class Queue;

  std::unique_ptr<Executor> thread_;
  const std::shared_ptr<Queue> queue_;  // a scope that hasn't ended yet may outlive this object
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_INLINE_EXECUTOR_H_
