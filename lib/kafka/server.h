// File: kafka/server.h
//
// A node's Kafka server, on all of its ports. It accepts the connections whose first bytes are a Kafka request, and
// calls the handlers in the table. A node assembles it like this:
//
//   std::unique_ptr<net::IoThreads> threads = *net::IoThreads::Start();          // outlives the server
//   auto server = kafka::Server::Make(threads.get(), std::move(table), options);
//   node_listener->ServeKafka(server->Listener("EXTERNAL", kafka::kBrokerListeners));   // each port, before its Start
//   …
//   node_listener->Stop(…);                   // no new connections
//   server->Stop(absl::Seconds(5));           // responses in flight still go out
//
// A listener may be configured with port 0, because the server never needs the port number. The metadata handlers
// choose the advertised addresses by `call.context.listener`.
//
// Thread-safe, but Stop must not be called from a handler.
#ifndef QUORATE_KAFKA_SERVER_H_
#define QUORATE_KAFKA_SERVER_H_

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
#include "base/response_budget.h"
#include "kafka/api_table.h"
#include "kafka/api_versions.h"
#include "net/accept_loop.h"
#include "net/io_threads.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "security/sasl.h"

namespace quorate::kafka {

struct ServerOptions {
  NodeFacts facts;
  size_t request_bytes_max = 100u << 20;         // socket.request.max.bytes
  size_t queued_request_bytes_max = 256u << 20;  // queued.max.request.bytes, for all connections together
  absl::Duration idle_max = absl::Minutes(10);   // connections.max.idle.ms
  // A partly received request must complete or grow by 64 KiB within each `frame_period`, or its connection is closed.
  absl::Duration frame_period = absl::Seconds(30);
  // Bounds the memory of the clients' unsent responses. If null, that memory is unbounded.
  std::shared_ptr<ResponseBudget> response_budget;
  absl::Duration stall_timeout = absl::Seconds(2);  // see FrameStreamOptions::stall_timeout
  // max.connections, capped at half of this process's file descriptor limit. Connections from other brokers, and
  // connections to controller listeners, don't count against this limit. They have a separate limit, called the
  // cluster's reserve.
  int connections_max = std::numeric_limits<int>::max();
  // max.connections.per.ip. 0 means half of connections_max, so that one address can't shut out all others.
  int connections_per_address_max = 0;
  std::map<std::string, int> listener_connections_max = {};  // limits by listener name
  // The deadline passed to handlers. A request may set a shorter timeout of its own.
  absl::Duration call_timeout = absl::Seconds(60);
  // If true, broker ports refuse connections until Listen is called, and serve connections only after Open is called.
  // Without this wait, a broker that has no metadata yet would tell clients that their topics don't exist.
  bool waits_for_open = false;
  // The SASL accounts, by listener name. A listener without an entry has no SASL.
  std::map<std::string, std::shared_ptr<const security::SaslAccounts>> accounts = {};
  absl::Duration login_timeout = absl::Seconds(10);
  absl::Duration failed_login_delay = absl::Milliseconds(100);
  size_t login_frame_bytes_max = 512u << 10;
  // Returns whether a connection's listener and principal could belong to another node. If null, every connection
  // could. A true result has two effects. First, the connection counts against the cluster's reserve if it has a
  // broker's client id or is on a controller listener. Second, if it has a broker's client id, its fetches and other
  // inter-broker requests are pipelined.
  std::function<bool(const CallContext&)> may_be_node = {};
  // Applies the connection rate limits. Returns the delay before the first request, or nullopt to refuse the
  // connection.
  std::function<std::optional<absl::Duration>(const std::string& listener, const std::string& peer)> admit = {};
  Clock* clock = nullptr;             // null means SystemClock()
  std::shared_ptr<LogSink> log_sink;  // null means NullLogSink()
};

class Server {
 public:
  static std::shared_ptr<Server> Make(net::IoThreads* threads, ApiTable table, ServerOptions options);
  virtual ~Server() = default;  // call Stop first

  // Returns the handler for one port's connections. `name` is the listener's name in `listeners`.
  virtual std::shared_ptr<net::ConnectionHandler> Listener(std::string name, Listeners kind) = 0;

  // Listen() makes the broker ports accept connections, and Open() starts serving those connections (see
  // `waits_for_open`). Both are idempotent. The ports are bound earlier, so Listen() fails if another process has
  // meanwhile started to listen on one of them.
  virtual absl::Status Listen() = 0;
  virtual void Open() = 0;

  // Accepts no more requests, waits up to `grace` for responses in flight, and closes all connections. After it
  // returns, no handler runs and late replies are dropped. Idempotent.
  virtual void Stop(absl::Duration grace) = 0;

  struct Counters {
    uint64_t connections = 0;          // accepted
    uint64_t refused_connections = 0;  // over a limit
    uint64_t requests = 0;
    uint64_t refused_requests = 0;  // unknown, malformed or too large; each closed its connection
    int64_t live = 0;               // connections that are open now
  };
  [[nodiscard]] virtual Counters counters() const = 0;
  virtual void CollectMetrics(MetricsBuilder* out) const = 0;
};

}  // namespace quorate::kafka

#endif  // QUORATE_KAFKA_SERVER_H_
