// AddPartitionsToTxn: adds partitions to a producer's transaction, or verifies that they are already in it.
// transactions/coordinator.cc does the work.
#include <utility>

#include "kafka/handlers/transaction_routing.h"

namespace quorate::kafka {
namespace {

void AddPartitionsToTxn(const Backend& backend, int16_t version, wire::AddPartitionsToTxnRequest request,
                        Reply<wire::AddPartitionsToTxnResponse> reply) {
  if (version >= transactions::kAddVersionOfBrokers) {
    return RouteToTransactions(backend, version, std::move(request.transactions),
                               &wire::AddPartitionsToTxnResponse::results_by_transaction, std::move(reply));
  }
  transactions::AddRequest add{std::move(request.v3_and_below_transactional_id), request.v3_and_below_producer_id,
                               request.v3_and_below_producer_epoch, false, std::move(request.v3_and_below_topics)};
  RouteToTransaction<transactions::AddResponse>(
      backend, version, std::move(add), [reply = std::move(reply)](transactions::AddResponse added) mutable {
        wire::AddPartitionsToTxnResponse response;
        response.results_by_topic_v3_and_below = std::move(added.topic_results);
        std::move(reply)(std::move(response));
      });
}

}  // namespace

void ServeAddPartitionsToTxn(const Backend& backend, ApiTable* table) {
  // AddPartitionsToTxn is pipelined between brokers. A broker sends these requests for all its producers over one
  // connection. Without pipelining, one slow request would delay every producer.
  table->Serve<wire::AddPartitionsToTxnRequest, wire::AddPartitionsToTxnResponse>(
      {.pipelined_for_brokers = true}, [backend](const Call& call, wire::AddPartitionsToTxnRequest request,
                                                 Reply<wire::AddPartitionsToTxnResponse> reply) {
        AddPartitionsToTxn(backend, call.version(), std::move(request), std::move(reply));
      });
}

}  // namespace quorate::kafka
