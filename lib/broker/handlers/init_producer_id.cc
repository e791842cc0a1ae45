// InitProducerId: assigns a producer id and epoch. If the request has a transactional id,
// broker/replicas/node_replicas.cc passes the request to broker/transactions/coordinator.cc. Otherwise the producer id
// comes from cluster/registration/producer_id_pool.cc.
#include <utility>

#include "broker/replicas/replicas.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/producer_rule.h"
#include "wire/messages/transactions.h"

namespace quorate::kafka {

void ServeInitProducerId(const Backend& backend, ApiTable* table) {
  if (backend.replicas == nullptr) return;
  table->Serve<wire::InitProducerIdRequest>(
      {.needs = AuthorizeProducer}, [replicas = backend.replicas](const Call& call, wire::InitProducerIdRequest request,
                                                                  Reply<wire::InitProducerIdResponse> reply) {
        replicas->InitProducerId(call.context, call.version(), std::move(request), std::move(reply));
      });
}

}  // namespace quorate::kafka
