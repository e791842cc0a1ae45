// File: cluster/client/rpc_connection.h
//
// The admin client's connection on a network without sockets. Each of Kafka's requests travels as one RPC
// (cluster/server/rpc_replica_channel.h).
//
// Thread-safe.
#ifndef QUORATE_CLUSTER_CLIENT_RPC_CONNECTION_H_
#define QUORATE_CLUSTER_CLIENT_RPC_CONNECTION_H_

#include <memory>

#include "cluster/client/client_connection.h"
#include "quorate/transport.h"

namespace quorate::client {

// `rpc` must stay valid until Stop has returned.
std::shared_ptr<ClientConnection> NewRpcConnection(RpcClient* rpc, Endpoint server);

}  // namespace quorate::client

#endif  // QUORATE_CLUSTER_CLIENT_RPC_CONNECTION_H_
