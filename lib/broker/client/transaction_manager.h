// File: broker/client/transaction_manager.h
//
// Runs the transactions of one Producer, under transaction.version 2 (KIP-890). The first batch sent to a partition
// adds that partition to the transaction. Each transaction has its own producer epoch.
//
// The states are idle → beginning → open → ending → idle. In the ending state, the manager waits for the records in
// flight, commits the offsets, and sends EndTxn.
//
// If a record can't be written or the offsets can't be committed, the method End aborts the transaction, even if the
// application asked to commit. If the EndTxn request fails, the next call to Begin sends InitProducerId with the
// current epoch. The coordinator then either ends the old transaction or reports that this producer is fenced.
//
// Thread-safe. The lock is never held while a request is sent or the application is called.
#ifndef QUORATE_BROKER_CLIENT_TRANSACTION_MANAGER_H_
#define QUORATE_BROKER_CLIENT_TRANSACTION_MANAGER_H_

#include <cstdint>
#include <memory>
#include <utility>

#include "base/mutex.h"
#include "base/retry.h"
#include "broker/client/batch_sender.h"
#include "broker/client/unreported_failure.h"

namespace quorate::client {

class TransactionManager : public std::enable_shared_from_this<TransactionManager> {
 public:
  TransactionManager(std::shared_ptr<LocalNode> node, ProducerOptions options, std::shared_ptr<BatchSender> sender,
                     std::shared_ptr<CallbackQueue<Delivery>> callbacks, std::shared_ptr<UnreportedFailure> unreported)
      : node_(std::move(node)),
        options_(std::move(options)),
        sender_(std::move(sender)),
        callbacks_(std::move(callbacks)),
        unreported_(std::move(unreported)) {}

  void Begin(Producer::TransactionDone done) QUORATE_EXCLUDES(mutex_);
  void End(bool commit, TransactionOffsets offsets, Producer::TransactionDone done) QUORATE_EXCLUDES(mutex_);

  // Adds a record to the open transaction, and wraps `done` to track its result. Fails if no transaction is open.
  absl::Status Admit(Producer::Done* done) QUORATE_EXCLUDES(mutex_);
  // Call it when the producer refuses a record. The open transaction then lacks that record, so End will abort it.
  void OnRecordLost(const absl::Status& cause) QUORATE_EXCLUDES(mutex_);
  // Refuses later calls and records, and aborts an open transaction, which would hold up its partitions' readers and
  // its group until it timed out. Holds `token` until the transaction, or a commit in flight, has ended.
  void Stop(const std::shared_ptr<void>& token) QUORATE_EXCLUDES(mutex_);
  // Fails a pending call to Begin or End with `cause`. Close only queues that call's callback. To run the callback,
  // call CallbackQueue::Schedule afterwards.
  void Close(const absl::Status& cause) QUORATE_EXCLUDES(mutex_);

 private:
  enum class State : uint8_t { kIdle, kBeginning, kOpen, kEnding };
  // The retry state of one request.
  struct Retries {
    Instant deadline;
    Backoff backoff{absl::Milliseconds(5), absl::Milliseconds(100)};
    int attempts = 0;
  };

  // Sends the request to its coordinator, with retries. `done` gets the response, or the last error.
  template <typename Response, typename Request>
  void Call(std::shared_ptr<const Request> request, Retries retries, LocalNode::Done<Response> done);
  template <typename Response, typename Request>
  void Call(Request request, LocalNode::Done<Response> done);

  void OnRecordDone(const absl::Status& status);
  void CommitOffsets();
  void SendEndTxn();
  void TakeProducer(int64_t id, int16_t epoch);
  // Moves to the state `next`, and completes the pending Begin or End with `status`.
  void Finish(State next, absl::Status status);
  void Report(Producer::TransactionDone done, absl::Status status);
  [[nodiscard]] absl::Status CheckStateLocked(State expected) const QUORATE_REQUIRES(mutex_);

  const std::shared_ptr<LocalNode> node_;
  const ProducerOptions options_;
  const std::shared_ptr<BatchSender> sender_;
  const std::shared_ptr<CallbackQueue<Delivery>> callbacks_;
  const std::shared_ptr<UnreportedFailure> unreported_;

  Mutex mutex_;
  absl::Status closed_ QUORATE_GUARDED_BY(mutex_);
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
  std::shared_ptr<void> stop_token_ QUORATE_GUARDED_BY(mutex_);
  State state_ QUORATE_GUARDED_BY(mutex_) = State::kIdle;
  Producer::TransactionDone done_ QUORATE_GUARDED_BY(mutex_);  // set while beginning or ending
  int64_t producer_id_ QUORATE_GUARDED_BY(mutex_) = -1;
  int16_t epoch_ QUORATE_GUARDED_BY(mutex_) = -1;
  bool needs_init_ QUORATE_GUARDED_BY(mutex_) = true;  // the next Begin must send InitProducerId
  // The state of the current transaction.
  bool has_writes_ QUORATE_GUARDED_BY(mutex_) = false;  // it has records or offsets, so it needs an EndTxn request
  size_t records_in_flight_ QUORATE_GUARDED_BY(mutex_) = 0;
  absl::Status failure_ QUORATE_GUARDED_BY(mutex_);  // the first error of a record or of the offset commit
  bool commits_ QUORATE_GUARDED_BY(mutex_) = false;  // the application asked to commit, not to abort
  TransactionOffsets offsets_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::client

#endif  // QUORATE_BROKER_CLIENT_TRANSACTION_MANAGER_H_
