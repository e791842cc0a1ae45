#include "cluster/client/server_connections.h"

#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/retry.h"
#include "cluster/client/rpc_connection.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/methods.h"
#include "quorate/blocking.h"
#include "quorate/metadata.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "transport/tcp_rpc_client.h"
#include "wire/messages/quorate.h"

namespace quorate::client {
namespace {

constexpr absl::Duration kProgressInterval = absl::Milliseconds(500);
// The backoff before a reconnect is short for two reasons. Calls are blocked until the reconnect, and ClusterClient
// already backs off between its own retries.
constexpr absl::Duration kReconnectBackoffMax = absl::Milliseconds(40);
// A method name that deliberately doesn't exist. A member responds to it with UNIMPLEMENTED, even if the cluster has
// no quorum. That response proves that the server takes RPCs.
constexpr char kProbeMethod[] = "/quorate.v1.Admin/Probe";

absl::Duration TimeLeft(const Server& server) {
  return std::max(server.deadline - SystemClock()->Now(), absl::Milliseconds(1));
}

// Returns when a waiting request's server is to be pinged. There is no ping if too little time would remain for a
// retry.
Instant NextPing(const Server& server) {
  return 3 * server.patience < TimeLeft(server) ? SystemClock()->Now() + server.patience : Instant::Infinite();
}

// The state of one call to a method of admin.proto. It is shared with the call's callbacks, which may run after
// CallMethod has returned.
struct MethodCall {
  Mutex mutex;
  CondVar responded;
  std::optional<absl::StatusOr<std::string>> response QUORATE_GUARDED_BY(mutex);
  bool progress_in_flight QUORATE_GUARDED_BY(mutex) = false;
  std::optional<PendingVoterChange> progress QUORATE_GUARDED_BY(mutex);
};

}  // namespace

ServerConnections::ServerConnections(std::unique_ptr<RpcClient> rpc, absl::Duration connect_timeout,
                                     const ClientSecurity& security)
    : has_application_rpc_(rpc != nullptr),
      connect_timeout_(connect_timeout),
      credentials_(Credentials::Of(security)),
      rpc_(std::move(rpc)) {}

ServerConnections::~ServerConnections() {
  std::vector<std::shared_ptr<ClientConnection>> connections;
  {
    const MutexLock lock(mutex_);
    connections.swap(all_);
  }
  for (const std::shared_ptr<ClientConnection>& connection : connections) connection->Stop();
}

// ---- Probing -------------------------------------------------------------------------------------------

absl::StatusOr<wire::ApiVersionsResponse> ServerConnections::ApiVersions(const Server& server) {
  wire::ApiVersionsRequest request;
  request.client_software_name = std::string(wire::kQuorateSoftwareName);
  request.client_software_version = "1";
  return Exchange<wire::ApiVersionsResponse>(server, std::move(request));
}

absl::StatusOr<Server> ServerConnections::Probe(const Endpoint& endpoint, Instant deadline, bool accepts_rpc,
                                                absl::Duration silence_max) {
  if (accepts_rpc && has_application_rpc_)
    return Server{.endpoint = endpoint, .deadline = deadline, .is_quorate = true};
  {
    const MutexLock lock(mutex_);
    const auto known = probed_.find(endpoint.Address());
    if (known != probed_.end()) {
      Server server = known->second.server;
      server.deadline = deadline;
      const bool is_recent = SystemClock()->Now() - known->second.last_response <= silence_max;
      if (server.speaks_kafka ? is_recent : accepts_rpc) return server;
    }
  }
  absl::StatusOr<Server> server = Server{.endpoint = endpoint, .deadline = deadline, .speaks_kafka = true};
  // A quorate server is recognized by the feature quorate.version in its ApiVersions response. The connection's
  // handshake uses ApiVersions v3, which omits all features whose lowest level is 0. In release 1.1, quorate.version
  // is such a feature. So send ApiVersions again, in a newer version.
  const absl::StatusOr<wire::ApiVersionsResponse> apis = ApiVersions(*server);
  if (apis.ok()) {
    const auto offers = [&](wire::ApiKey key) {
      return std::any_of(apis->api_keys.begin(), apis->api_keys.end(),
                         [key](const auto& api) { return api.api_key == static_cast<int16_t>(key); });
    };
    server->is_broker = offers(wire::ApiKey::kMetadata);
    server->is_quorate = std::any_of(apis->supported_features.begin(), apis->supported_features.end(),
                                     [](const auto& feature) { return feature.name == kQuorateVersionFeature; });
    server->has_quorate_admin = server->is_quorate && offers(wire::ApiKey::kQuorateAdmin);
  } else if (IsHandshakeFailure(apis.status()) && accepts_rpc && credentials_.login == nullptr) {
    server = ProbeRpc(*server, apis.status());
  } else {
    server = apis.status();
  }
  if (!server.ok()) return WithOutcome(server.status(), Outcome::kNotApplied);
  const MutexLock lock(mutex_);
  probed_.insert_or_assign(endpoint.Address(), Probed{*server, SystemClock()->Now()});
  return server;
}

absl::StatusOr<Server> ServerConnections::ProbeRpc(Server server, const absl::Status& handshake) {
  Server probe = server;
  probe.deadline = std::min(server.deadline, SystemClock()->Now() + connect_timeout_);
  if (!absl::IsUnimplemented(CallMethod(probe, kProbeMethod, "").status())) return handshake;
  server.speaks_kafka = false;
  server.is_quorate = true;
  return server;
}

// Drops the cached probe result if the server was unreachable or didn't support the request's API version. The server
// may have been restarted with another release.
void ServerConnections::ForgetIfGone(const Endpoint& endpoint, const absl::Status& status) {
  if (!WasNotReached(status) && ReasonOf(status) != Reason::kUnsupportedVersion) return;
  const MutexLock lock(mutex_);
  probed_.erase(endpoint.Address());
}

// ---- Kafka's protocol ----------------------------------------------------------------------------------

int32_t ServerConnections::ServerTimeoutMs(const Server& server) {
  const absl::Duration left = TimeLeft(server);
  const int64_t millis = absl::ToInt64Milliseconds(left - std::min(left / 10, absl::Milliseconds(200)));
  return static_cast<int32_t>(std::clamp<int64_t>(millis, 1, INT32_MAX));
}

absl::Status ServerConnections::StartThread() {
  if (thread_ != nullptr) return absl::OkStatus();
  absl::StatusOr<std::unique_ptr<net::IoThread>> thread = net::IoThread::Start();
  if (!thread.ok()) return thread.status();
  thread_ = *std::move(thread);
  return absl::OkStatus();
}

absl::StatusOr<std::shared_ptr<ClientConnection>> ServerConnections::TakeConnection(const Endpoint& endpoint) {
  const MutexLock lock(mutex_);
  if (const auto idle = idle_.find(endpoint.Address()); idle != idle_.end()) {
    return std::move(idle_.extract(idle).mapped());
  }
  if (rpc_ != nullptr && rpc_->replaces_kafka_sockets())
    return all_.emplace_back(NewRpcConnection(rpc_.get(), endpoint));
  if (absl::Status started = StartThread(); !started.ok()) return started;
  ClientConnectionOptions options;
  options.locate = [endpoint] { return endpoint; };
  options.client_id = std::string(wire::kAdminClientId);
  options.connect_timeout = connect_timeout_;
  options.credentials = credentials_;
  options.backoff_max = kReconnectBackoffMax;
  return all_.emplace_back(ClientConnection::Make(thread_.get(), std::move(options)));
}

std::shared_ptr<ServerConnections::Flight> ServerConnections::Start(const Server& server, ClientCall call) {
  auto flight = std::make_shared<Flight>();
  const absl::StatusOr<std::shared_ptr<ClientConnection>> connection = TakeConnection(server.endpoint);
  if (!connection.ok()) {
    std::move(call.done)(connection.status());
    return flight;
  }
  flight->connection = *connection;
  flight->next_ping = NextPing(server);
  call.timeout = TimeLeft(server);
  call.pin = &pin_;
  call.done = [this, endpoint = server.endpoint, flight,
               done = std::move(call.done)](absl::StatusOr<ClientCall::Response> response) mutable {
    {
      const MutexLock lock(mutex_);
      const std::string address = endpoint.Address();
      if (flight->connection != nullptr) {
        idle_.emplace(address, std::exchange(flight->connection, nullptr));
      } else if (!response.ok()) {
        response = ServerFroze(OutcomeOf(response.status()));
      }
      if (const auto known = probed_.find(address); known != probed_.end() && response.ok()) {
        known->second.last_response = SystemClock()->Now();
      }
      flight->ended.NotifyOne();
    }
    ForgetIfGone(endpoint, response.status());
    if (WasNotReached(response.status()) && !absl::StrContains(response.status().message(), endpoint.Address())) {
      response = WithContext(endpoint.Address(), response.status());
    }
    std::move(done)(std::move(response));
  };
  (*connection)->Call(std::move(call));
  return flight;
}

bool ServerConnections::EndsBeforePing(Flight& flight) {
  const MutexLock lock(mutex_);
  while (flight.connection != nullptr && flight.ended.WaitFor(mutex_, flight.next_ping - SystemClock()->Now())) {
  }
  return flight.connection == nullptr;
}

void ServerConnections::AbandonIfFrozen(const Server& server, Flight& flight) {
  if (SystemClock()->Now() < flight.next_ping) return;
  const Server pinged{.endpoint = server.endpoint,
                      .deadline = std::min(server.deadline, SystemClock()->Now() + server.patience)};
  // Only silence counts. A server that refuses the ping may have reached its connection limit.
  const bool is_silent = ReasonOf(ApiVersions(pinged).status()) == Reason::kDeadlineExceeded;
  flight.next_ping = NextPing(server);
  if (!is_silent) return;
  std::shared_ptr<ClientConnection> connection;
  {
    const MutexLock lock(mutex_);
    connection.swap(flight.connection);
    std::erase(all_, connection);
  }
  if (connection != nullptr) connection->Stop();
}

absl::Status ServerConnections::ExchangeValues(const Server& server, wire::ApiKey key, Versions versions,
                                               wire::Value request, wire::Value response) {
  const auto bytes = Await<absl::StatusOr<ClientCall::Response>>([&](auto done) {
    ClientCall call;
    call.api = &wire::ApiOf(key);
    call.oldest = versions.oldest;
    call.newest = versions.newest;
    // `request` only points to the message. It stays valid, because this function blocks until the call has completed.
    call.encode = [request](const wire::RequestHeader& header) {
      wire::Writer out;
      wire::BeginRequestFrame(header, &out);
      wire::WriteFields(request, header.api_version, header.api->IsFlexible(header.api_version), &out);
      return wire::FinishFrame(&out);
    };
    call.done = std::move(done);
    const std::shared_ptr<Flight> flight = Start(server, std::move(call));
    while (!EndsBeforePing(*flight)) AbandonIfFrozen(server, *flight);
  });
  if (!bytes.ok()) return bytes.status();
  const absl::Status decoded = wire::DecodeInto(response, key, bytes->body, bytes->version, bytes->frame);
  return decoded.ok() ? decoded : MalformedResponse(decoded.message());
}

// ---- Methods of admin.proto ----------------------------------------------------------------------------

absl::StatusOr<RpcClient*> ServerConnections::Rpc() {
  const MutexLock lock(mutex_);
  if (rpc_ != nullptr) return rpc_.get();
  if (absl::Status started = StartThread(); !started.ok()) return started;
  rpc_ = transport::NewTcpRpcClientOn(thread_, {.connect_timeout = connect_timeout_},
                                      {credentials_.tls, credentials_.login});
  return rpc_.get();
}

std::shared_ptr<ServerConnections::Flight> ServerConnections::StartMethod(const Server& server, const char* method,
                                                                          const std::string& payload, MethodDone done) {
  if (!server.has_quorate_admin) {
    const absl::StatusOr<RpcClient*> rpc = Rpc();
    rpc.ok() ? (*rpc)->Call(server.endpoint, method, payload, TimeLeft(server), std::move(done))
             : std::move(done)(rpc.status());
    return nullptr;
  }
  // Give the server all the remaining time. The server itself subtracts a margin, so that its response arrives in time.
  const int64_t timeout_ms = std::min<int64_t>(absl::ToInt64Milliseconds(TimeLeft(server)), INT32_MAX);
  ClientCall call;
  call.api = &wire::ApiOf(wire::ApiKey::kQuorateAdmin);
  call.encode = [request = wire::QuorateAdminRequest{method, payload, static_cast<int32_t>(timeout_ms)}](
                    const wire::RequestHeader& header) { return wire::EncodeRequestFrame(header, request); };
  call.done = [done = std::move(done)](const absl::StatusOr<ClientCall::Response>& bytes) mutable {
    if (!bytes.ok()) return std::move(done)(bytes.status());
    absl::StatusOr<wire::QuorateAdminResponse> response =
        wire::Decode<wire::QuorateAdminResponse>(bytes->body, bytes->version);
    if (!response.ok()) return std::move(done)(MalformedResponse(response.status().message()));
    if (response->error_code != wire::kNone) return std::move(done)(StatusOf(*response));
    std::move(done)(std::move(response->payload));
  };
  return Start(server, std::move(call));
}

absl::StatusOr<std::string> ServerConnections::CallMethod(const Server& server, const char* method,
                                                          const std::string& payload, const OnProgress& on_progress) {
  const auto call = std::make_shared<MethodCall>();
  const auto flight = StartMethod(server, method, payload, [call](absl::StatusOr<std::string> response) {
    const MutexLock lock(call->mutex);
    call->response = std::move(response);
    call->responded.NotifyOne();
  });
  RelockableLock lock(call->mutex);
  while (!call->response.has_value()) {
    if (call->responded.WaitFor(call->mutex, kProgressInterval)) continue;
    const std::optional<PendingVoterChange> progress = std::exchange(call->progress, std::nullopt);
    const bool request_progress = on_progress && !std::exchange(call->progress_in_flight, true);
    lock.Unlock();  // the callbacks below may run on this thread
    if (progress.has_value()) on_progress(*progress);
    if (request_progress) {
      Server same = server;
      same.deadline = SystemClock()->Now() + 4 * kProgressInterval;
      StartMethod(same, requests::kDescribeQuorum, "", [call](const absl::StatusOr<std::string>& bytes) {
        absl::StatusOr<QuorumDescription> quorum = Decoded(bytes, &requests::DecodeQuorum);
        const MutexLock inner(call->mutex);
        call->progress_in_flight = false;
        if (quorum.ok()) call->progress = std::move(quorum->voter_change);
      });
    }
    if (flight != nullptr) AbandonIfFrozen(server, *flight);
    lock.Lock();
  }
  absl::StatusOr<std::string> response = *std::move(call->response);
  lock.Unlock();
  ForgetIfGone(server.endpoint, response.status());
  return response;
}

}  // namespace quorate::client
