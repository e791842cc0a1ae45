// DescribeProducers: lists the active producers of partitions. broker/coordinator/node_transactions.cc does the work.
#include <utility>

#include "broker/coordinator/coordinators.h"
#include "kafka/handlers/backend.h"

namespace quorate::kafka {

void ServeDescribeProducers(const Backend& backend, ApiTable* table) {
  table->Serve<wire::DescribeProducersRequest, wire::DescribeProducersResponse>(
      {}, [backend](const Call&, const wire::DescribeProducersRequest& request,
                    Reply<wire::DescribeProducersResponse> reply) {
        backend.transactions->DescribeProducers(request, std::move(reply));
      });
}

}  // namespace quorate::kafka
