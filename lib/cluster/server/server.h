// File: cluster/server/server.h
//
// The server that handles the Kafka protocol on all ports of a node. It accepts each connection whose first bytes are a
// Kafka request, and passes the requests to the handlers in an ApiTable. A node sets up the server like this:
//
//   std::unique_ptr<net::IoThreads> threads = *net::IoThreads::Start();          // outlives the server
//   auto server = kafka::Server::Make(threads.get(), std::move(table), options);
//   node_listener->ServeKafka(server->Listener("EXTERNAL", kafka::kBrokerListeners));  // before each port starts
//   …
//   node_listener->Stop(…);                   // no new connections
//   server->Stop(absl::Seconds(5));           // responses in flight still go out
//
// The server identifies a listener by its name, and never needs the port number. A listener may therefore be configured
// with port 0. Handlers find the name in `call.context.listener`, and use it to choose which addresses to advertise.
//
// Thread-safe, but Stop must not be called from a handler.
#ifndef QUORATE_CLUSTER_SERVER_SERVER_H_
#define QUORATE_CLUSTER_SERVER_SERVER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "base/metrics.h"
#include "base/recent_problems.h"
#include "base/response_budget.h"
#include "cluster/server/api_table.h"
#include "cluster/server/api_versions.h"
#include "config/node_defaults.h"
#include "net/accept_loop.h"
#include "net/io_threads.h"
#include "quorate/broker_options.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "security/refusal_log.h"
#include "security/sasl.h"

namespace quorate::kafka {

struct ServerOptions {
  NodeFacts facts;
  size_t request_bytes_max = static_cast<size_t>(BrokerOptions{}.request_bytes_max);
  size_t queued_request_bytes_max = 256u << 20;  // queued.max.request.bytes, for all clients; brokers get 1/8 extra
  absl::Duration idle_max = BrokerOptions{}.connection_idle_max;
  // Sets a minimum speed for sending a request. The client must send at least 64 KiB per `frame_period` until the
  // request is complete. Otherwise the server closes the connection.
  absl::Duration frame_period = absl::Seconds(30);
  // Limits the memory used by responses that haven't been sent to clients yet. If null, that memory is unbounded.
  std::shared_ptr<ResponseBudget> response_budget;
  absl::Duration stall_timeout = absl::Seconds(2);  // see FrameStreamOptions::stall_timeout
  // max.connections, capped at half of this process's file descriptor limit. Connections from other brokers, and
  // connections to controller listeners, don't count against this limit. Those connections have a separate limit,
  // called the cluster's reserve.
  int connections_max = std::numeric_limits<int>::max();
  // max.connections.per.ip. 0 means half of connections_max, so that one address can't use up all connections.
  int connections_per_address_max = 0;
  std::map<std::string, int> listener_connections_max = {};  // limits by listener name
  // The deadline passed to handlers. A request may set a shorter timeout of its own.
  absl::Duration call_timeout = absl::Seconds(60);
  // If true, the broker ports start in two steps. They refuse connections until Listen is called. They then accept
  // connections, but serve no requests until Open is called. Without this wait, a broker that has no metadata yet would
  // tell clients that their topics don't exist.
  bool waits_for_open = false;
  // The SASL accounts, by listener name. A listener without an entry has no SASL.
  std::map<std::string, std::shared_ptr<const security::SaslAccounts>> accounts = {};
  absl::Duration login_timeout = config::NodeDefaults().security.login_timeout;
  absl::Duration failed_login_delay = config::NodeDefaults().security.failed_login_delay;
  std::shared_ptr<security::RefusalLog> failed_logins = {};  // may be null
  std::shared_ptr<RecentProblems> problems = std::make_shared<RecentProblems>();
  size_t login_frame_bytes_max = static_cast<size_t>(config::NodeDefaults().security.login_frame_bytes_max);
  // Returns true if a connection's listener and principal show that the peer could be another node. A null function
  // counts as true for every peer. If the result is true, the connection can get these privileges:
  // - If it has a broker's client id or is on a controller listener, it counts against the cluster's reserve instead of
  //   `connections_max`.
  // - If it has a broker's client id, its fetches and other inter-broker requests are pipelined.
  // - If it has a registered broker's client id, its requests don't wait for the memory that clients' requests hold.
  std::function<bool(const CallContext&)> may_be_node = {};
  // Applies the connection rate limits. Returns the delay before the first request, or nullopt to refuse the
  // connection.
  std::function<std::optional<absl::Duration>(const std::string& listener, const std::string& peer)> admit = {};
  Clock* clock = nullptr;             // null means SystemClock()
  std::shared_ptr<LogSink> log_sink;  // null means NullLogSink()
};

// The fields of ServerOptions that can change while the server runs.
struct ConnectionLimits {
  int connections_max = std::numeric_limits<int>::max();
  int connections_per_address_max = 0;
  std::map<std::string, int> listener_connections_max = {};
};

class Server {
 public:
  static std::shared_ptr<Server> Make(net::IoThreads* threads, ApiTable table, ServerOptions options);
  virtual ~Server() = default;  // call Stop first

  // Returns the handler for one port's connections. `name` is the port's name in the config key `listeners`.
  virtual std::shared_ptr<net::ConnectionHandler> Listener(std::string name, Listeners kind) = 0;

  // Listen() makes the broker ports accept connections, and Open() starts serving those connections (see
  // `waits_for_open`). Both are idempotent. The ports are bound before Listen() is called, but another process can
  // still start to listen on one of them first. In that case Listen() fails.
  virtual absl::Status Listen() = 0;
  virtual void Open() = 0;

  // The new limits apply to new connections. Open ones stay, even if they exceed a limit.
  virtual void SetLimits(ConnectionLimits limits) = 0;

  // Accepts no more requests, waits up to `grace` for responses in flight, and closes all connections. After it
  // returns, no handler runs and late replies are dropped. Idempotent.
  virtual void Stop(absl::Duration grace) = 0;

  struct Counters {
    uint64_t connections = 0;          // connections that were accepted
    uint64_t refused_connections = 0;  // connections that were refused because of a limit
    uint64_t requests = 0;
    uint64_t refused_requests = 0;  // unknown, malformed or oversized requests; each one closes a connection
    int64_t live = 0;               // connections that are open now
  };
  [[nodiscard]] virtual Counters counters() const = 0;
  virtual void CollectMetrics(MetricsBuilder* out) const = 0;
};

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_SERVER_H_
