// ListTransactions: lists the transactional ids that this broker coordinates. Each partition of __transaction_state has
// a coordinator, which builds its own list (transactions/coordinator.cc). The lists are merged in
// broker/coordinator/node_transactions.cc.
#include "kafka/handlers/transaction_routing.h"

namespace quorate::kafka {

void ServeListTransactions(const Backend& backend, ApiTable* table) {
  ServeByCoordinator<wire::ListTransactionsRequest, wire::ListTransactionsResponse>(backend, table);
}

}  // namespace quorate::kafka
