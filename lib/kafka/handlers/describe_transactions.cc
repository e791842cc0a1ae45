// DescribeTransactions: returns the state of one or several transactional ids. The description of each id is built in
// transactions/coordinator.cc.
#include <string>
#include <utility>
#include <vector>

#include "kafka/handlers/transaction_routing.h"

namespace quorate::kafka {

void ServeDescribeTransactions(const Backend& backend, ApiTable* table) {
  table->Serve<wire::DescribeTransactionsRequest, wire::DescribeTransactionsResponse>(
      {}, [backend](const Call& call, wire::DescribeTransactionsRequest request,
                    Reply<wire::DescribeTransactionsResponse> reply) {
        std::vector<transactions::DescribeRequest> parts;
        for (std::string& id : request.transactional_ids) parts.push_back({std::move(id)});
        RouteToTransactions(backend, call.version(), std::move(parts),
                            &wire::DescribeTransactionsResponse::transaction_states, std::move(reply));
      });
}

}  // namespace quorate::kafka
