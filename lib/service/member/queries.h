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
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "quorate/query_answer.h"
#include "quorate/quorum_node.h"
#include "quorate/status.h"
#include "service/client/call_errors.h"

namespace quorate::service {

// What a query needs in order to pass a deferred answer on to the node's readers.
struct Deferral {
  Clock* clock = nullptr;
  Instant deadline = {};
  // Calls its argument, unless the node is closing and may no longer be called. It returns false in that case.
  absl::AnyInvocable<bool(absl::FunctionRef<void(QuorumNode&)>)> use_node = {};
};

struct StateQuery {
  absl::Duration timeout;
  // Runs just before `ask` and before a deferred answer, and may be null. False: the caller has left, so the query
  // would only delay the others.
  absl::AnyInvocable<bool()> is_awaited;
  // Runs on the apply thread. It changes nothing, so its exception fails only this query.
  absl::AnyInvocable<absl::StatusOr<QueryAnswer>()> ask;
  // Runs once: directly after `ask` if that has answered, and on any thread if it has deferred. The answer reflects the
  // records below the offset.
  absl::AnyInvocable<void(Offset, absl::StatusOr<std::string>) &&> done;
  Deferral deferral = {};  // needed only if `ask` may return a function
};

inline absl::Status QueryIsLate() {
  return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                   "this node's state machine didn't answer the query in time");
}

inline absl::Status TwoQueryFunctions() {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "set either query or deferrable_query, not both");
}

// Runs between two calls of Apply, on a state that reflects the records below `applied`.
void AnswerQuery(StateQuery& query, Offset applied);
// Calls AnswerQuery after a read barrier.
void RunQuery(QuorumNode& node, StateQuery query);

// A node holds its calls while it repairs its files at a start. A caller that can ask another member shouldn't wait for
// that. `told` is the last epoch that the node has told its watchers, which spares a running node the question.
inline absl::Status CheckHasJoined(const QuorumNode& node, Epoch told) {
  const std::string damage = told == Epoch() ? node.Describe().damage : "";
  if (damage.empty()) return absl::OkStatus();
  return MakeError(Reason::kNoLeader, Outcome::kNotApplied, "no leader is known: " + damage);
}

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_MEMBER_QUERIES_H_
