// ListTransactions: lists the transactional ids that this broker coordinates. broker/coordinator/node_transactions.cc
// merges the lists that transactions/coordinator.cc builds for each partition of __transaction_state.
#include "kafka/handlers/transaction_routing.h"

namespace quorate::kafka {

void ServeListTransactions(const Backend& backend, ApiTable* table) {
  ServeByCoordinator<wire::ListTransactionsRequest, wire::ListTransactionsResponse>(backend, table);
}

}  // namespace quorate::kafka
