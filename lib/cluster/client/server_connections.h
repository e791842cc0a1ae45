// File: cluster/client/server_connections.h
//
// Owns the admin client's connections, and sends requests on them without retrying.
//
// quorate has admin calls of its own, which admin.proto defines. The client can send these calls in two ways. It
// prefers QuorateAdmin, an extra API in Kafka's protocol. A QuorumMember doesn't speak that protocol, so it gets RPCs
// over quorate's TCP protocol, with the same TLS settings. Probe() finds out which kind a server is. If the client was
// given an RpcClient, all those calls use that.
//
// A server handles each connection's requests one at a time, so each concurrent call gets its own connection.
//
// Requests in Kafka's protocol go only to servers of the first cluster and history (base/cluster_identity.h).
//
// Thread-safe. Calls block, at most until Server::deadline.
#ifndef QUORATE_CLUSTER_CLIENT_SERVER_CONNECTIONS_H_
#define QUORATE_CLUSTER_CLIENT_SERVER_CONNECTIONS_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "base/mutex.h"
#include "cluster/client/client_connection.h"
#include "cluster/client/errors.h"
#include "net/io_threads.h"
#include "quorate/transport.h"
#include "quorate/voter_change.h"
#include "wire/frame.h"
#include "wire/messages/api_versions.h"

namespace quorate::client {

// The server that one attempt of an admin call goes to, and the deadline of that attempt.
struct Server {
  Endpoint endpoint = {};
  NodeId id = kNoNode;  // set only if the server was looked up in the metadata
  Instant deadline = {};
  // If a request has waited this long, the client pings the server on another connection. If the ping gets no response
  // in the same time, the request fails with kUnreachable. Otherwise the request keeps waiting. RPCs ignore this.
  absl::Duration patience = absl::InfiniteDuration();
  bool speaks_kafka = false;
  bool is_broker = false;  // the port belongs to a broker, not to a controller
  bool is_quorate = false;
  bool has_quorate_admin = false;  // the server offers the QuorateAdmin API

  // Whether the methods of admin.proto reach this server only as RPCs.
  [[nodiscard]] bool needs_rpc() const { return is_quorate && !has_quorate_admin; }
};

// The range of API versions that a request may be sent in. Versions outside the range would give the request another
// meaning.
struct Versions {
  int16_t oldest = 0;
  int16_t newest = INT16_MAX;
};

class ServerConnections {
 public:
  using OnProgress = std::function<void(const PendingVoterChange&)>;

  // `rpc` is an RpcClient that the application supplies, or null.
  ServerConnections(std::unique_ptr<RpcClient> rpc, absl::Duration connect_timeout, const ClientSecurity& security);
  ~ServerConnections();

  // Finds out what the server supports, and caches the result until the server becomes unreachable. If `accepts_rpc` is
  // false, the probe fails on a server that takes only RPCs. The probe also fails while a broker is starting, or has
  // reached its connection limit. A server that speaks Kafka's protocol is probed again if its last response is older
  // than `silence_max`.
  absl::StatusOr<Server> Probe(const Endpoint& endpoint, Instant deadline, bool accepts_rpc,
                               absl::Duration silence_max);

  // Sends a request once, and fills in its timeout_ms field first. If the response has a top-level error_code, that
  // error is returned instead of the response.
  template <typename Response, typename Request>
  absl::StatusOr<Response> Exchange(const Server& server, Request request, Versions versions = {}) {
    if constexpr (requires { request.timeout_ms; }) request.timeout_ms = ServerTimeoutMs(server);
    absl::StatusOr<Response> response(absl::in_place);
    absl::Status status =
        ExchangeValues(server, Request::kKey, versions, wire::MessageValue(request), wire::MessageValue(*response));
    if constexpr (requires { response->error_code; }) {
      if (status.ok()) status = StatusOf(*response);
    }
    if (!status.ok()) response = std::move(status);
    return response;
  }
  absl::StatusOr<wire::ApiVersionsResponse> ApiVersions(const Server& server);

  // Calls a method of proto/quorate/v1/admin.proto once, by QuorateAdmin or an RPC. While the call is in flight,
  // `on_progress` (if set) periodically receives the state of the leader's pending voter change.
  absl::StatusOr<std::string> CallMethod(const Server& server, const char* method, const std::string& payload,
                                         const OnProgress& on_progress = nullptr);

 private:
  using MethodDone = absl::AnyInvocable<void(absl::StatusOr<std::string>) &&>;

  struct Probed {
    Server server;
    Instant last_response;
  };
  // A request in Kafka's protocol that has been started.
  struct Flight {
    // Null once the request has ended or was abandoned. Guarded by `mutex_`.
    std::shared_ptr<ClientConnection> connection;
    CondVar ended;
    Instant next_ping;  // used only by the thread that waits for the response
  };

  // Returns the value for a request's timeout_ms field. It is slightly less than the client's remaining time, so that
  // the server's timeout error arrives before the client gives up.
  static int32_t ServerTimeoutMs(const Server& server);
  // The part of Exchange that is the same for all messages, and so is compiled once.
  absl::Status ExchangeValues(const Server& server, wire::ApiKey key, Versions versions, wire::Value request,
                              wire::Value response);
  absl::StatusOr<Server> ProbeRpc(Server server, const absl::Status& handshake);
  std::shared_ptr<Flight> Start(const Server& server, ClientCall call);
  // Returns null unless the call uses Kafka's protocol.
  std::shared_ptr<Flight> StartMethod(const Server& server, const char* method, const std::string& payload,
                                      MethodDone done);
  // Returns whether the request has ended by the time that its next ping is due.
  bool EndsBeforePing(Flight& flight);
  // Pings the server if a ping is due, and fails the request if the server doesn't respond. See Server::patience.
  void AbandonIfFrozen(const Server& server, Flight& flight);
  absl::StatusOr<std::shared_ptr<ClientConnection>> TakeConnection(const Endpoint& endpoint);
  absl::Status StartThread() QUORATE_REQUIRES(mutex_);
  absl::StatusOr<RpcClient*> Rpc();
  void ForgetIfGone(const Endpoint& endpoint, const absl::Status& status);

  const bool has_application_rpc_;
  const absl::Duration connect_timeout_;
  const Credentials credentials_;
  ClusterPin pin_;

  Mutex mutex_;
  std::map<std::string, Probed> probed_ QUORATE_GUARDED_BY(mutex_);  // by address
  // `thread_` and `rpc_` are created when they are first needed.
  std::shared_ptr<net::IoThread> thread_ QUORATE_GUARDED_BY(mutex_);
  std::vector<std::shared_ptr<ClientConnection>> all_ QUORATE_GUARDED_BY(mutex_);
  std::multimap<std::string, std::shared_ptr<ClientConnection>> idle_ QUORATE_GUARDED_BY(mutex_);  // by address
  std::unique_ptr<RpcClient> rpc_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::client

#endif  // QUORATE_CLUSTER_CLIENT_SERVER_CONNECTIONS_H_
