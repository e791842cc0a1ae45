// File: cluster/server/handlers/producer_rule.h
//
// The permission for InitProducerId, which brokers serve with and without records.
#ifndef QUORATE_CLUSTER_SERVER_HANDLERS_PRODUCER_RULE_H_
#define QUORATE_CLUSTER_SERVER_HANDLERS_PRODUCER_RULE_H_

#include "cluster/server/ruling.h"
#include "wire/messages/transactions.h"

namespace quorate::kafka {

inline void AuthorizeProducer(Ruling<wire::InitProducerIdRequest>& r) {
  if (r.request.transactional_id.has_value()) {
    r.Need(kWrite, Resource::TransactionalId(*r.request.transactional_id));
  } else if (!r.access.AllowsOnSome(kWrite, AclResourceType::kTopic)) {
    r.Need(kIdempotentWrite);
  }
}

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_HANDLERS_PRODUCER_RULE_H_
