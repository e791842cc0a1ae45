// DescribeProducers: lists the active producers of partitions. broker/coordinator/node_transactions.cc does the work.
#include <utility>

#include "broker/coordinator/coordinators.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/repeats.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {
namespace {

void DropRepeatedItems(wire::DescribeProducersRequest* request) {
  NamedPartitions named;
  KeepNewPartitions(&request->topics, &named);
}

}  // namespace

void ServeDescribeProducers(const Backend& backend, ApiTable* table) {
  if (backend.transactions == nullptr) return;
  table->Serve<wire::DescribeProducersRequest>({.needs = OnEachTopic<kRead>, .drop_repeats = DropRepeatedItems},
                                               [backend](const Call&, const wire::DescribeProducersRequest& request,
                                                         Reply<wire::DescribeProducersResponse> reply) {
                                                 backend.transactions->DescribeProducers(request, std::move(reply));
                                               });
}

}  // namespace quorate::kafka
