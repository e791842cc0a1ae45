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

// The client uses `security` for its connections, and ignores `options.tls`. `fallback` is a client for another
// protocol, such as gRPC, and may be null. The fallback must be as secure as `security`.
//
// If a server declines the TCP protocol (tcp_negotiation.h), the calls to that server go through `fallback`, which may
// complete them inside its Call. Calls that were waiting for the TCP connection also move to `fallback`. That is safe,
// because they haven't been sent yet. TCP is tried again after a minute without calls, or if the fallback can't reach
// the server.
absl::StatusOr<std::unique_ptr<RpcClient>> NewTcpRpcClient(const TcpRpcClientOptions& options, DialSecurity security,
                                                           std::unique_ptr<RpcClient> fallback);
// The same on a thread that others use too. Don't destroy the client on that thread. A connection ends
// after `idle_max` without a call.
std::unique_ptr<RpcClient> NewTcpRpcClientOn(std::shared_ptr<net::IoThread> thread, const TcpRpcClientOptions& options,
                                             DialSecurity security, std::unique_ptr<RpcClient> fallback,
                                             absl::Duration idle_max = absl::InfiniteDuration());

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_TCP_RPC_CLIENT_H_
