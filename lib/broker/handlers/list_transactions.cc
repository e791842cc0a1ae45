// ListTransactions: lists the transactional ids that this broker coordinates. Each partition of __transaction_state has
// a coordinator, which builds its own list (broker/transactions/coordinator.cc). The lists are merged in
// broker/coordinator/node_transactions.cc.
#include <cstdint>
#include <utility>

#include "broker/handlers/transaction_routing.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {
namespace {

void Authorize(Ruling<wire::ListTransactionsRequest>& r) {
  r.Amend([access = r.access](wire::ListTransactionsResponse& response) {
    std::erase_if(response.transaction_states, [&](const auto& state) {
      return !access.Allows(kDescribe, Resource::TransactionalId(state.transactional_id));
    });
  });
}

}  // namespace

void ServeListTransactions(const Backend& backend, ApiTable* table) {
  if (backend.transactions == nullptr) return;
  using wire::ListTransactionsRequest;
  using wire::ListTransactionsResponse;
  table->Serve<ListTransactionsRequest>(
      {.needs = Authorize, .bounds = {.is_copied = true}},
      [backend](const Call& call, ListTransactionsRequest request, Reply<ListTransactionsResponse> reply) {
        // Every coordinator compiles the pattern, which takes seconds for one that is longer than Kafka's strings.
        if (request.transactional_id_pattern.has_value() && request.transactional_id_pattern->size() > INT16_MAX) {
          ListTransactionsResponse refusal;
          refusal.error_code = wire::kInvalidRegularExpression;
          return std::move(reply)(std::move(refusal));
        }
        RouteToTransaction<ListTransactionsResponse>(backend, call.version(), std::move(request), std::move(reply));
      });
}

}  // namespace quorate::kafka
