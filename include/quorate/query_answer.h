// File: quorate/query_answer.h
//
// What a query returns if it may leave its long part to the node's reader threads.
//
//   absl::StatusOr<quorate::QueryAnswer> Query(absl::string_view question) {
//     if (question != "report") return Get(question);           // answered between two calls of Apply
//     return [items = items_] { return Report(items); };        // a view, scanned beside Apply
//   }
#ifndef QUORATE_QUERY_ANSWER_H_
#define QUORATE_QUERY_ANSWER_H_

#include <string>
#include <variant>

#include "quorate/state_machine.h"

namespace quorate {

// The function runs as in QuorumNode::RunBesideApply, with the rest of the query's time. It outlives the question, so
// it must copy what it needs of that.
//
// An exception in the function fails only that query, and the node's blocking calls are refused inside it. The node
// can't interrupt the function, so put a bound on its work. A shutdown revokes a database's views, and then waits for
// the running functions. Nothing revokes a copy of a PersistentMap, so a scan of one delays the shutdown until it ends.
using QueryAnswer = std::variant<std::string, DeferredAnswer>;

}  // namespace quorate

#endif  // QUORATE_QUERY_ANSWER_H_
