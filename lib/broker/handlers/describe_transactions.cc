// DescribeTransactions: returns the state of one or several transactional ids. The description of each id is built in
// broker/transactions/coordinator.cc.
#include <string>
#include <utility>
#include <vector>

#include "broker/handlers/transaction_routing.h"
#include "cluster/server/handlers/repeats.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {
namespace {

void Authorize(Ruling<wire::DescribeTransactionsRequest>& r) {
  r.EachName(kDescribe, AclResourceType::kTransactionalId, &wire::DescribeTransactionsRequest::transactional_ids,
             &wire::DescribeTransactionsResponse::transaction_states);
  r.Amend([access = r.access](wire::DescribeTransactionsResponse& response) {
    for (auto& state : response.transaction_states) {
      std::erase_if(state.topics,
                    [&](const auto& topic) { return !access.Allows(kDescribe, Resource::Topic(topic.topic)); });
    }
  });
}

void DropRepeatedItems(wire::DescribeTransactionsRequest* request) {
  DropRepeatsOfLongList(&request->transactional_ids);
}

}  // namespace

void ServeDescribeTransactions(const Backend& backend, ApiTable* table) {
  if (backend.transactions == nullptr) return;
  table->Serve<wire::DescribeTransactionsRequest>(
      {.needs = Authorize, .drop_repeats = DropRepeatedItems},
      [backend](const Call& call, wire::DescribeTransactionsRequest request,
                Reply<wire::DescribeTransactionsResponse> reply) {
        std::vector<transactions::DescribeRequest> parts;
        for (std::string& id : request.transactional_ids) parts.push_back({std::move(id)});
        RouteToTransactions(backend, call.version(), std::move(parts),
                            &wire::DescribeTransactionsResponse::transaction_states, std::move(reply));
      });
}

}  // namespace quorate::kafka
