// AddPartitionsToTxn: adds partitions to a producer's transaction, or verifies that they are already in it.
// broker/transactions/coordinator.cc does the work.
#include <utility>

#include "broker/handlers/transaction_routing.h"
#include "cluster/server/ruling.h"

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

// The request is all or nothing: if one topic is refused, no partition is added.
void Authorize(Ruling<wire::AddPartitionsToTxnRequest>& r) {
  if (r.call.version() >= transactions::kAddVersionOfBrokers) {
    r.Need(kClusterAction);
    return;
  }
  if (r.Need(kWrite, Resource::TransactionalId(r.request.v3_and_below_transactional_id)).has_responded()) return;
  wire::AddPartitionsToTxnResponse refusal = r.Refusal(r.request, wire::kOperationNotAttempted);
  bool is_refused = false;
  for (auto& topic : refusal.results_by_topic_v3_and_below) {
    if (r.JudgeTopic(kWrite, topic) == wire::kNone) continue;
    is_refused = true;
    for (auto& partition : topic.results_by_partition) partition.partition_error_code = wire::kTopicAuthorizationFailed;
  }
  if (is_refused) r.Respond(std::move(refusal));
}

}  // namespace

void ServeAddPartitionsToTxn(const Backend& backend, ApiTable* table) {
  if (backend.transactions == nullptr) return;
  // AddPartitionsToTxn is pipelined between brokers. A broker sends these requests for all its producers over one
  // connection. Without pipelining, one slow request would delay every producer.
  table->Serve<wire::AddPartitionsToTxnRequest>({.needs = Authorize, .pipelined_for_brokers = true},
                                                [backend](const Call& call, wire::AddPartitionsToTxnRequest request,
                                                          Reply<wire::AddPartitionsToTxnResponse> reply) {
                                                  AddPartitionsToTxn(backend, call.version(), std::move(request),
                                                                     std::move(reply));
                                                });
}

}  // namespace quorate::kafka
