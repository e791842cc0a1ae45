// EndTxn: commits or aborts a producer's transaction. transactions/coordinator.cc does the work.
#include "kafka/handlers/transaction_routing.h"

namespace quorate::kafka {

void ServeEndTxn(const Backend& backend, ApiTable* table) {
  ServeByCoordinator<wire::EndTxnRequest, wire::EndTxnResponse>(backend, table);
}

}  // namespace quorate::kafka
