// File: cluster/server/connection.h
//
// One client's connection. Responses leave in request order (K-B4). Most requests are handled one at a time. Produce is
// pipelined. So are Fetch, AddPartitionsToTxn and WriteTxnMarkers, if they come from another broker. A pipelined
// request may begin while earlier requests of the same API are in flight.
//
// The thread that completes a request normally writes the response to the socket itself, which saves a thread switch.
// It wakes the connection's I/O thread in two cases:
// - Another request is waiting to begin.
// - The completing thread has a limit on how much it may send (base/send_scope.h), and has reached that limit. The I/O
//   thread then writes the response.
//
// cluster/server/server.cc creates the connections. A connection receives requests on its I/O thread. Responses may
// come from any thread.
#ifndef QUORATE_CLUSTER_SERVER_CONNECTION_H_
#define QUORATE_CLUSTER_SERVER_CONNECTION_H_

#include <atomic>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/memory_budget.h"
#include "base/metrics.h"
#include "base/metrics_builder.h"
#include "base/mutex.h"
#include "cluster/server/api_table.h"
#include "cluster/server/login.h"
#include "cluster/server/server.h"
#include "net/frame_stream.h"
#include "net/log_throttle.h"
#include "wire/api.h"

namespace quorate::kafka {

// ---- Request metrics ------------------------------------------------------------------------------------------------
//
// The latencies and sizes of a server's requests, by API. Followers' fetches are counted separately from consumers'
// fetches.
//
// Thread-safe.

struct ApiMetrics {
  LatencyHistogram duration;
  EventCounter request_bytes;
  EventCounter response_bytes;
};

class RequestMetrics {
 public:
  // `api` is an element of wire::Apis().
  ApiMetrics* Of(const wire::Api& api, bool from_broker) {
    if (from_broker && api.key == wire::ApiKey::kFetch) return &by_api_.back();
    return &by_api_[static_cast<size_t>(&api - wire::Apis().data())];
  }

  // Reports only the APIs that have received a request.
  void Collect(MetricsBuilder* out) const {
    for (size_t i = 0; i < by_api_.size(); ++i) {
      const ApiMetrics& api = by_api_[i];
      if (api.request_bytes.value() == 0) continue;
      const absl::string_view name = i < wire::Apis().size() ? wire::Apis()[i].name : "FollowerFetch";
      out->Histogram("quorate_request_duration_seconds", api.duration, name);
      out->Counter("quorate_request_bytes_total", api.request_bytes, name);
      out->Counter("quorate_response_bytes_total", api.response_bytes, name);
    }
  }

 private:
  std::vector<ApiMetrics> by_api_ = std::vector<ApiMetrics>(wire::Apis().size() + 1);
};

// ---- Connection -----------------------------------------------------------------------------------------------------

// State shared by all connections of a server.
struct ServerState {
  ServerState(ApiTable table, ServerOptions options)
      : table(std::move(table)),
        options(std::move(options)),
        budget(this->options.queued_request_bytes_max),
        broker_budget(this->options.queued_request_bytes_max / 8) {}

  const ApiTable table;
  const ServerOptions options;
  net::ByteBudget budget;
  // Other brokers' requests have a budget of their own. A Produce with acks=all holds its part of `budget` until the
  // followers have fetched its records, so their fetches must not wait for `budget`. They still need a limit, because a
  // client can claim to be a broker.
  net::ByteBudget broker_budget;
  // The weights of the requests that wait for other clients, again apart for brokers (Exchange::ReserveWaiting).
  net::ByteBudget waiting{MemoryBudget::OfProcess().one_message()};
  net::ByteBudget waiting_brokers{2 * MemoryBudget::OfProcess().one_message()};
  net::LogThrottle throttle{absl::Seconds(10)};
  std::atomic<size_t> shared_requests{0};  // in flight beyond each connection's own limit
  std::atomic<uint64_t> requests{0};
  std::atomic<uint64_t> refused_requests{0};
  std::atomic<uint64_t> logins{0};
  std::atomic<uint64_t> failed_logins{0};
  RequestMetrics metrics;
  std::atomic<uint64_t> last_connection{0};
};

class Connection final : public net::FrameReceiver, public std::enable_shared_from_this<Connection> {
 public:
  struct Where {
    std::string listener;
    Listeners kind;
    std::string peer;            // "127.0.0.1:54321"
    std::string principal;       // from the client's certificate; a SASL login replaces it
    bool is_restricted = false;  // see CallContext
  };
  Connection(std::shared_ptr<ServerState> state, Where where, net::IoThread* thread);

  // Each callback runs at most once, on the I/O thread.
  struct Events {
    // Without SASL, runs when the first request arrives. With SASL, runs when the login succeeds. Returns false if a
    // limit on the number of connections is exceeded. The connection is then closed without a response.
    // `may_be_node` is true if the listener and the principal show that the peer could be another node of the cluster.
    std::function<bool(const std::string& client_id, bool may_be_node)> on_identified;
    // Runs when the connection has closed. No other event follows.
    std::function<void()> on_closed;
  };
  void Start(std::shared_ptr<net::FrameStream> stream, Events events);
  // Stops accepting requests. The connection closes once the requests in flight have their responses.
  void Finish();
  void CloseNow();
  // Throttles the client: no request is read or begins for `time`, but responses are still sent.
  void Mute(absl::Duration time);
  // Charges later requests to ServerState::broker_budget, until the peer sends a Produce. Call it from on_identified.
  void UseBrokerBudget();

 private:
  class Request;
  enum class End : uint8_t { kNone, kResponse, kNothing, kClose };  // kClose may send a last response first

  bool OnFrame(net::Frame frame, net::BudgetShare share) override;
  bool OnInputEnded() override;
  void OnClosed(absl::Status why) override;

  // These run on the I/O thread.
  void Run(const std::shared_ptr<Request>& request);
  void Handle(const std::shared_ptr<Request>& request);
  void RunHeld();
  void HandleApiVersions(const std::shared_ptr<Request>& request);
  void CompleteLoginStep(const std::shared_ptr<Request>& request, Login::Step step);
  // Runs `request` again once `waits` returns false.
  void AwaitLogin(const std::shared_ptr<Request>& request, std::function<bool()> waits);
  void CountFailedLogin(const Login::Step& step);
  // Calls on_identified. Returns false if the connection is closing.
  bool Identify(const CallContext& context);
  void OnLoginTimeout();

  [[nodiscard]] bool MayBeginLocked(const Request& request) const QUORATE_REQUIRES(mutex_);
  void BeginLocked(const std::shared_ptr<Request>& request) QUORATE_REQUIRES(mutex_);
  void CountSharedLocked() QUORATE_REQUIRES(mutex_);  // call it after each change of in_flight_
  enum class Completion : uint8_t {
    kOnlyRequest,      // no other request is in flight
    kOneOfSeveral,     // other requests are in flight
    kSendIsScheduled,  // a call of OnEnded is already scheduled, and will handle this request too
  };
  // Stores the outcome of a request. Returns nullopt if the request has already completed.
  std::optional<Completion> Complete(Request* request, End how, std::vector<BufferSlice> frame,
                                     absl::string_view reason);
  void PostSend();  // runs OnEnded on the I/O thread
  // Called when a request completes. Sends the finished responses in request order, up to the first request that is
  // still running.
  void OnEnded();
  void Log(const wire::RequestHeader* header, absl::string_view why);

  const std::shared_ptr<ServerState> state_;
  const Where where_;
  std::atomic<Software> software_{Software::kOther};
  const uint64_t number_;  // see Call::connection
  net::IoThread* const thread_;
  // Only the I/O thread uses these.
  Events events_;
  const std::unique_ptr<Login> login_;  // null if the listener has no SASL
  Executor::TimerId login_timer_ = Executor::kNoTimer;
  // The client id from SaslHandshake. It is kept because raw SASL tokens have no request header.
  std::string login_client_id_;
  bool has_failed_login_ = false;
  std::shared_ptr<const security::CredentialWatch> credential_watch_;
  WritableTopics writable_topics_;
  std::function<void()> on_disconnect_;  // see Exchange::OnDisconnect

  Mutex mutex_;
  std::shared_ptr<net::FrameStream> stream_ QUORATE_GUARDED_BY(mutex_);
  std::deque<std::shared_ptr<Request>> in_flight_ QUORATE_GUARDED_BY(mutex_);  // in arrival order
  size_t in_flight_bytes_ QUORATE_GUARDED_BY(mutex_) = 0;
  size_t shared_requests_ QUORATE_GUARDED_BY(mutex_) = 0;  // this connection's part of ServerState::shared_requests
  // A request that can't begin yet, because earlier requests are in flight or the client is throttled. The connection
  // reads nothing more until this request begins.
  std::shared_ptr<Request> held_ QUORATE_GUARDED_BY(mutex_);
  bool may_be_node_ QUORATE_GUARDED_BY(mutex_) = false;
  bool uses_broker_budget_ QUORATE_GUARDED_BY(mutex_) = false;
  Executor::TimerId mute_timer_ QUORATE_GUARDED_BY(mutex_) = Executor::kNoTimer;  // set while throttled
  Instant muted_until_ QUORATE_GUARDED_BY(mutex_);
  bool is_send_scheduled_ QUORATE_GUARDED_BY(mutex_) = false;  // a call of OnEnded is about to follow
  bool finishing_ QUORATE_GUARDED_BY(mutex_) = false;
  bool closed_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_CONNECTION_H_
