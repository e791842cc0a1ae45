// File: broker/handlers/transaction_routing.h
//
// Routes each transaction request to a coordinator on this broker (broker/coordinator/coordinators.h). The request's
// transactional id selects the coordinator. A request that names several transactional ids is split, and the responses
// are merged in request order.
//
// Calls may come from any thread.
#ifndef QUORATE_BROKER_HANDLERS_TRANSACTION_ROUTING_H_
#define QUORATE_BROKER_HANDLERS_TRANSACTION_ROUTING_H_

#include <cstddef>
#include <cstdint>
#include <utility>
#include <variant>
#include <vector>

#include "broker/coordinator/coordinators.h"
#include "broker/replicas/replicas.h"
#include "cluster/server/handlers/backend.h"

namespace quorate::kafka {

// `done` is called with the coordinator's `Response`.
template <typename Response, typename Done>
void RouteToTransaction(const Backend& backend, int16_t version, transactions::Request request, Done done) {
  backend.transactions->Handle({version}, std::move(request),
                               [done = std::move(done)](transactions::Response response) mutable {
                                 std::move(done)(std::get<Response>(std::move(response)));
                               });
}

template <typename Response, typename Result, typename Request>
void RouteToTransactions(const Backend& backend, int16_t version, std::vector<Request> requests,
                         std::vector<Result> Response::*results, Reply<Response> reply) {
  const auto pending = broker::PendingResponse<Response>::Make(std::move(reply));
  (pending->response.*results).resize(requests.size());
  for (size_t i = 0; i < requests.size(); ++i) {
    pending->Expect();
    RouteToTransaction<Result>(backend, version, std::move(requests[i]),
                               [pending, slot = &(pending->response.*results)[i]](Result result) {
                                 *slot = std::move(result);
                                 pending->Done();
                               });
  }
  pending->Done();
}

}  // namespace quorate::kafka

#endif  // QUORATE_BROKER_HANDLERS_TRANSACTION_ROUTING_H_
