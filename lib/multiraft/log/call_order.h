// File: multiraft/log/call_order.h
//
// Completes the calls of one store as quorate/storage.h demands: in order, exactly once, and never inside the call.
//
// A write is completed on the shared log's thread, which saves a hand-over. A read blocks, so it runs on the store's
// own executor, and later calls wait for it.
//
// Thread-safe.
#ifndef QUORATE_MULTIRAFT_LOG_CALL_ORDER_H_
#define QUORATE_MULTIRAFT_LOG_CALL_ORDER_H_

#include <memory>

#include "multiraft/log/shared_log.h"
#include "quorate/environment.h"

namespace quorate::multiraft {

class CallOrder {
 public:
  // Gets the log's error, or kShuttingDown if the store ends first.
  using Finish = SharedLog::Done;

  explicit CallOrder(ExecutorFactory* executors);
  // Waits for a completion under way, and fails the remaining calls.
  ~CallOrder();

  // `finish` runs once the change is durable.
  void AfterWrite(SharedLog::Change& change, Finish finish);
  // `finish` may block.
  void InTurn(const SharedLog::Change& change, Finish finish);

 private:
  class Queue;

  std::unique_ptr<Executor> executor_;
  const std::shared_ptr<Queue> queue_;  // the log's callbacks may outlive this object
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_LOG_CALL_ORDER_H_
