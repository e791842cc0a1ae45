// File: quorate/blocking.h
//
// Blocking forms of a QuorumNode's calls, for threads that may wait for the result:
//
//   absl::StatusOr<quorate::Proposed> reply = quorate::ProposeAndWait(*node, {.records = {"+1"}});
//
// Each function returns the result that the callback would get. A function may block slightly longer than its timeout.
// Don't call these functions from a node's callback or state machine, because they would block the thread that must
// deliver the result. Any other thread may call them.
#ifndef QUORATE_BLOCKING_H_
#define QUORATE_BLOCKING_H_

#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/quorum_node.h"

namespace quorate {

// Makes any callback-based call blocking. Await passes a callback to `call`, waits until the callback is invoked, and
// returns the callback's argument.
//   auto position = Await<absl::StatusOr<LogPosition>>([&](auto done) { node->TakeSnapshot(std::move(done)); });
template <typename Result, typename Call>
Result Await(Call&& call) {
  struct Answer {
    std::mutex mutex;
    std::condition_variable came;
    std::optional<Result> result;
  };
  const auto answer = std::make_shared<Answer>();
  std::forward<Call>(call)([answer](Result result) {
    std::unique_lock<std::mutex> lock(answer->mutex);
    answer->result = std::move(result);
    lock.unlock();  // or the woken thread would sleep again, for the mutex
    answer->came.notify_all();
  });
  std::unique_lock<std::mutex> lock(answer->mutex);
  answer->came.wait(lock, [&] { return answer->result.has_value(); });
  return *std::move(answer->result);
}

inline absl::StatusOr<Proposed> ProposeAndWait(QuorumNode& node, Proposal proposal) {
  return Await<absl::StatusOr<Proposed>>([&](auto done) { node.Propose(std::move(proposal), std::move(done)); });
}
inline absl::StatusOr<SessionId> OpenSessionAndWait(QuorumNode& node, absl::Duration timeout = absl::Seconds(5)) {
  return Await<absl::StatusOr<SessionId>>([&](auto done) { node.OpenSession(timeout, std::move(done)); });
}
inline absl::Status TransferLeadershipAndWait(QuorumNode& node, std::optional<NodeId> to = std::nullopt,
                                              absl::Duration timeout = absl::Seconds(5)) {
  return Await<absl::Status>([&](auto done) { node.TransferLeadership(to, timeout, std::move(done)); });
}
inline absl::StatusOr<LogPosition> TakeSnapshotAndWait(QuorumNode& node) {
  return Await<absl::StatusOr<LogPosition>>([&](auto done) { node.TakeSnapshot(std::move(done)); });
}

}  // namespace quorate

#endif  // QUORATE_BLOCKING_H_
