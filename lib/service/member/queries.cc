#include "service/member/queries.h"

#include <variant>

namespace quorate::service {
namespace {

void EndQuery(decltype(StateQuery::done)& done, Offset applied, absl::StatusOr<std::string> answer) {
  if (!answer.ok()) answer = AsAnswer(answer.status());
  std::move(done)(applied, std::move(answer));
}

void DeferQuery(StateQuery& query, Offset applied, DeferredAnswer work) {
  const absl::Duration left = query.deferral.deadline - query.deferral.clock->Now();
  if (left <= absl::ZeroDuration()) return EndQuery(query.done, applied, QueryIsLate());
  if (!work) return EndQuery(query.done, applied, absl::InternalError("the query returned an empty function"));
  const auto defer = [&](QuorumNode& node) {
    node.RunBesideApply(
        [is_awaited = std::move(query.is_awaited), work = std::move(work)]() mutable -> absl::StatusOr<std::string> {
          if (is_awaited != nullptr && !is_awaited()) return QueryIsLate();
          return std::move(work)();
        },
        left,
        [applied, done = std::move(query.done)](absl::StatusOr<std::string> answer) mutable {
          EndQuery(done, applied, std::move(answer));
        });
  };
  if (query.deferral.use_node(defer)) return;
  EndQuery(query.done, applied, MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this node is shutting down"));
}

}  // namespace

void AnswerQuery(StateQuery& query, Offset applied) {
  absl::StatusOr<QueryAnswer> answer;
  const auto ask = [&] { answer = query.is_awaited == nullptr || query.is_awaited() ? query.ask() : QueryIsLate(); };
  if (absl::Status ran = RunCaught("the query", ask); !ran.ok()) answer = std::move(ran);
  if (!answer.ok()) return EndQuery(query.done, applied, answer.status());
  if (auto* const work = std::get_if<DeferredAnswer>(&*answer)) return DeferQuery(query, applied, std::move(*work));
  EndQuery(query.done, applied, std::get<std::string>(*std::move(answer)));
}

void RunQuery(QuorumNode& node, StateQuery query) {
  const absl::Duration timeout = query.timeout;
  node.ReadBarrier(timeout, [query = std::move(query)](const absl::StatusOr<Offset>& barrier) mutable {
    barrier.ok() ? AnswerQuery(query, *barrier) : std::move(query.done)(kNoOffset, barrier.status());
  });
}

}  // namespace quorate::service
