// File: service/member/queries.h
//
// The one way by which an application's query reaches its state: for QuorumMember::Read, remote clients and calls by
// key.
//
// Any thread may call the functions.
#ifndef QUORATE_SERVICE_MEMBER_QUERIES_H_
#define QUORATE_SERVICE_MEMBER_QUERIES_H_

#include <string>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "quorate/quorum_node.h"
#include "quorate/status.h"
#include "service/client/call_errors.h"

namespace quorate::service {

struct StateQuery {
  absl::Duration timeout;
  // Runs just before `ask`, and may be null. False: the caller has left, so the query would only delay the others.
  absl::AnyInvocable<bool()> is_awaited;
  // Runs on the apply thread. It changes nothing, so its exception fails only this query.
  absl::AnyInvocable<absl::StatusOr<std::string>()> ask;
  // Runs once, directly after `ask` if that has run. The answer reflects the records below the offset.
  absl::AnyInvocable<void(Offset, absl::StatusOr<std::string>) &&> done;
};

inline absl::Status QueryIsLate() {
  return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                   "this node's state machine didn't answer the query in time");
}

// Runs between two calls of Apply, on a state that reflects the records below `applied`.
inline void AnswerQuery(StateQuery& query, Offset applied) {
  absl::StatusOr<std::string> answer;
  const auto ask = [&] { answer = query.is_awaited == nullptr || query.is_awaited() ? query.ask() : QueryIsLate(); };
  if (absl::Status ran = RunCaught("the query", ask); !ran.ok()) answer = std::move(ran);
  if (!answer.ok()) answer = AsAnswer(answer.status());
  std::move(query.done)(applied, std::move(answer));
}

inline void RunQuery(QuorumNode& node, StateQuery query) {
  const absl::Duration timeout = query.timeout;
  node.ReadBarrier(timeout, [query = std::move(query)](const absl::StatusOr<Offset>& barrier) mutable {
    barrier.ok() ? AnswerQuery(query, *barrier) : std::move(query.done)(kNoOffset, barrier.status());
  });
}

// A node holds its calls while it repairs its files at a start. A caller that can ask another member shouldn't wait for
// that. `told` is the last epoch that the node has told its watchers, which spares a running node the question.
inline absl::Status CheckHasJoined(const QuorumNode& node, Epoch told) {
  const std::string damage = told == Epoch() ? node.Describe().damage : "";
  if (damage.empty()) return absl::OkStatus();
  return MakeError(Reason::kNoLeader, Outcome::kNotApplied, "no leader is known: " + damage);
}

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_MEMBER_QUERIES_H_
