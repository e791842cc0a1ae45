// EndTxn: commits or aborts a producer's transaction. transactions/coordinator.cc does the work.
#include <utility>

#include "kafka/handlers/transaction_routing.h"
#include "kafka/ruling.h"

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
