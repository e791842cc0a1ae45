// File: transport/tcp_rpc_client.h
//
// The RpcClient for quorate's own TCP protocol. It keeps one connection for each address, and matches responses to
// calls by id. One thread, "quorate-rpc", owns the client's state and runs all callbacks.
#ifndef QUORATE_LIB_TRANSPORT_TCP_RPC_CLIENT_H_
#define QUORATE_LIB_TRANSPORT_TCP_RPC_CLIENT_H_

#include <memory>

#include "absl/status/statusor.h"
#include "net/io_threads.h"
#include "quorate/transport_adapters.h"
#include "transport/stream_openers.h"

namespace quorate::transport {

// The client uses `security` for its connections, and ignores `options.tls`.
absl::StatusOr<std::unique_ptr<RpcClient>> NewTcpRpcClient(const TcpRpcClientOptions& options, DialSecurity security);
// The same on a thread that others use too. Don't destroy the client on that thread. A connection ends
// after `idle_max` without a call.
std::unique_ptr<RpcClient> NewTcpRpcClientOn(std::shared_ptr<net::IoThread> thread, const TcpRpcClientOptions& options,
                                             DialSecurity security, absl::Duration idle_max = absl::InfiniteDuration());

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_TCP_RPC_CLIENT_H_
