// EndTxn: commits or aborts a producer's transaction. broker/transactions/coordinator.cc does the work.
#include <utility>

#include "broker/handlers/transaction_routing.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {

void ServeEndTxn(const Backend& backend, ApiTable* table) {
  if (backend.transactions == nullptr) return;
  table->Serve<wire::EndTxnRequest>(
      {.needs = OnTransactionalId<kWrite>},
      [backend](const Call& call, wire::EndTxnRequest request, Reply<wire::EndTxnResponse> reply) {
        RouteToTransaction<wire::EndTxnResponse>(backend, call.version(), std::move(request), std::move(reply));
      });
}

}  // namespace quorate::kafka
