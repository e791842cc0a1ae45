// File: broker/handlers/replica_methods.h
//
// The RPC methods through which followers replicate without Kafka's protocol.
//
// Thread-safe.
#ifndef QUORATE_BROKER_HANDLERS_REPLICA_METHODS_H_
#define QUORATE_BROKER_HANDLERS_REPLICA_METHODS_H_

#include <memory>

#include "broker/replicas/replicas.h"
#include "quorate/transport.h"
#include "security/authorizer.h"

namespace quorate::kafka {

// Serves the RPC methods Fetch, ListOffsets and Produce. Nodes of release 0.2.0 call these three methods instead of the
// general method kKafkaCall. `replicas` must outlive the server. With an authorizer, callers need
// CLUSTER_ACTION.
void ServeReplicas(RpcServer* server, broker::Replicas* replicas,
                   const std::shared_ptr<security::Authorizer>& authorizer = nullptr);

}  // namespace quorate::kafka

#endif  // QUORATE_BROKER_HANDLERS_REPLICA_METHODS_H_
