// File: transport/tcp_server.h
//
// Serves the connections of one port that speak quorate's own TCP protocol (tcp_frames.h). It handles logins and
// liveness checks. After the login, a connection carries a peer stream (Raft messages), RPC calls, or a byte stream.
// Each kind has its own thread, so that a slow call doesn't delay a Raft commit, and proposals don't delay the question
// who leads. Each thread is created when the first connection of its kind arrives.
//
// The port's accept loop calls OnConnection and Tick. Call Handle, HandleStream, RequireLogin and Disable before that
// loop starts. Stop the loop before calling BeginStop.
#ifndef QUORATE_LIB_TRANSPORT_TCP_SERVER_H_
#define QUORATE_LIB_TRANSPORT_TCP_SERVER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "base/memory_budget.h"
#include "base/mutex.h"
#include "base/response_budget.h"
#include "net/byte_budget.h"
#include "net/connection.h"
#include "net/frame_stream.h"
#include "net/io_threads.h"
#include "net/log_throttle.h"
#include "quorate/environment.h"
#include "quorate/transport.h"
#include "quorate/transport_adapters.h"
#include "security/sasl.h"
#include "transport/byte_stream.h"
#include "transport/call_gate.h"
#include "transport/method_guard.h"
#include "transport/peer_door.h"
#include "transport/tcp_frames.h"

namespace quorate::transport {

// ---- Served calls ---------------------------------------------------------------------------------------------------
//
// The calls in flight on one port's TCP connections. A call ends at the first of these events: the handler replies, the
// handler destroys its reply callback without calling it, the deadline passes, or the connection closes. A reply may
// come from any thread, even after the server is gone.
//
// Thread-safe; owned by a shared_ptr.

class TcpServedCalls : public std::enable_shared_from_this<TcpServedCalls> {
 public:
  static constexpr size_t kCallsPerConnectionMax = 16384;

  struct Caller {
    std::shared_ptr<net::FrameStream> stream = {};
    std::string address = {};
    std::string principal = {};
    std::shared_ptr<net::OverflowSlot> overflow = {};
  };

  explicit TcpServedCalls(absl::Duration timeout_max) : timeout_max_(timeout_max) {}

  // Call it before the first request arrives. `handler` must outlive all connections.
  void Handle(std::string method, RpcHandler* handler) { handlers_[std::move(method)] = handler; }
  // Runs the handler, or responds with an error. `share` is the memory that the request reserved from budget(). It is
  // released when the call ends.
  void Begin(const Caller& caller, const RequestBody& request, net::BudgetShare share);
  void OnClosed(const net::FrameStream* stream);
  void EndOverdue(Instant now);
  void RefuseNewCalls() { refusing_ = true; }
  [[nodiscard]] bool is_refusing() const { return refusing_.load(); }
  // Returns when no call is in flight, or at the deadline.
  void AwaitIdle(Instant deadline);

  // Bounds the memory for the requests of all connections together.
  net::ByteBudget* budget() { return &budget_; }

 private:
  class Reply;
  struct Entry {
    std::shared_ptr<net::FrameStream> stream = {};
    uint64_t id = 0;  // the id that the caller gave its request
    Instant deadline = {};
    net::BudgetShare share = {};
  };
  using Entries = std::map<uint64_t, Entry>;  // keyed by a serial number, which is never reused

  void Complete(const net::FrameStream* stream, uint64_t serial, absl::StatusOr<std::string> result);

  const absl::Duration timeout_max_;
  absl::flat_hash_map<std::string, RpcHandler*> handlers_;  // RpcRequest::method points into these keys
  net::ByteBudget budget_{static_cast<size_t>(MemoryBudget::OfProcess().requests())};
  std::atomic<bool> refusing_{false};

  Mutex mutex_;
  CondVar idle_;
  uint64_t last_serial_ QUORATE_GUARDED_BY(mutex_) = 0;
  // The calls in flight, by stream. A stream without calls has no entry.
  std::map<const net::FrameStream*, Entries> calls_ QUORATE_GUARDED_BY(mutex_);
  int responding_ QUORATE_GUARDED_BY(mutex_) = 0;  // responses taken from calls_ and not yet passed to their streams
};

// ---- Server ---------------------------------------------------------------------------------------------------------

class TcpServer {
 public:
  struct Login {
    std::shared_ptr<const security::SaslAccounts> accounts = {};  // null if the port has no SASL
    absl::Duration timeout = {};
    absl::Duration failure_delay = {};
  };

  explicit TcpServer(const TcpListenerOptions& options);
  ~TcpServer();

  // `handler` must stay valid until AwaitStop has returned.
  void Handle(std::string method, RpcHandler* handler) { calls_->Handle(std::move(method), handler); }
  // The port's gRPC server finds its streams here too. FindStream returns null for an unknown method.
  void HandleStream(std::string method, ByteStreamFactory factory) { streams_[std::move(method)] = std::move(factory); }
  [[nodiscard]] const ByteStreamFactory* FindStream(absl::string_view method) const;
  // Requires a SASL login. The port then refuses gRPC, which doesn't support SASL.
  void RequireLogin(Login login) { login_ = std::move(login); }
  // Makes the server close every new connection at once, for a port that nobody calls by this protocol.
  void Disable() { enabled_ = false; }
  [[nodiscard]] bool requires_login() const { return login_.accounts != nullptr; }
  // Null on a plain port.
  [[nodiscard]] const std::shared_ptr<net::TlsContext>& tls() const { return tls_; }
  // Routes the port's inbound peer streams, both TCP and gRPC.
  [[nodiscard]] const std::shared_ptr<PeerDoor>& door() const { return door_; }
  [[nodiscard]] ExecutorFactory* executors() const { return executors_; }  // may be null
  // The thread for the outgoing connections of the port's services. It runs while one of them holds it.
  absl::StatusOr<std::shared_ptr<net::IoThread>> OutgoingThread();
  // Judges the port's calls, both TCP and gRPC.
  CallGate& gate() { return gate_; }
  MethodGuard& guard() { return guard_; }

  // The limit that makes the port refuse connections, as of the last tick.
  [[nodiscard]] std::optional<HealthProblem> limit() const;
  void NoteLimit(std::optional<HealthProblem> problem);
  // A connection was refused for lack of a thread. That counts as the limit for a minute.
  void NoteShortage(const absl::Status& why);
  // `watcher` hears of the limit at each tick, and once of its end. It replaces the last one, whose call has ended when
  // this returns.
  void WatchLimit(std::function<void(const std::optional<HealthProblem>&)> watcher);

  // Starts the thread for streams, if any is served. A new leader gets its first client at any time, and the process
  // may then have no thread to spare. Call it before OnConnection.
  absl::Status Start();
  void OnConnection(net::Connection connection);
  // Call it about once a second.
  void Tick(Instant now);
  // Refuses new calls, and closes all peer streams. Unlike calls, peer streams never finish, so waiting for them would
  // be pointless.
  void BeginStop();
  // Waits for the calls in flight and the byte streams until `deadline`, then closes all connections. No call's
  // handler runs afterwards.
  void AwaitStop(Instant deadline);

 private:
  class Session;
  struct Lane {
    std::unique_ptr<net::IoThread> thread;
    std::atomic<bool> in_handler{false};
  };

  absl::Status StartLane(Lane& lane);
  [[nodiscard]] size_t LoginFrameBytesMax() const;
  std::vector<std::shared_ptr<Session>> Sessions();
  void AwaitNoSessions(Instant deadline);
  void Remove(const Session* session);
  void Log(const std::string& kind, absl::string_view address, absl::string_view reason);

  const std::shared_ptr<LogSink> log_sink_;
  const std::shared_ptr<net::TlsContext> tls_;
  const std::shared_ptr<PeerDoor> door_;
  MethodGuard guard_;
  const std::shared_ptr<TcpServedCalls> calls_;
  // Bounds the unsent responses of all connections together.
  const std::shared_ptr<ResponseBudget> responses_ =
      std::make_shared<ResponseBudget>(MemoryBudget::OfProcess().responses(), /*files_max=*/0);
  Login login_;
  bool enabled_ = true;
  ExecutorFactory* const executors_;
  net::LogThrottle throttle_{absl::Seconds(10)};
  Lane peer_lane_;
  Lane call_lane_;
  Lane stream_lane_;
  absl::flat_hash_map<std::string, ByteStreamFactory> streams_;
  CallGate gate_;

  Mutex watcher_mutex_;  // held while the watcher runs
  std::function<void(const std::optional<HealthProblem>&)> limit_watcher_ QUORATE_GUARDED_BY(watcher_mutex_);
  mutable Mutex limit_mutex_;
  std::optional<HealthProblem> limit_ QUORATE_GUARDED_BY(limit_mutex_);
  HealthProblem shortage_ QUORATE_GUARDED_BY(limit_mutex_);
  Instant shortage_lapses_ QUORATE_GUARDED_BY(limit_mutex_);

  Mutex mutex_;
  CondVar none_left_;
  std::weak_ptr<net::IoThread> outgoing_thread_ QUORATE_GUARDED_BY(mutex_);
  std::map<const Session*, std::shared_ptr<Session>> sessions_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_TCP_SERVER_H_
