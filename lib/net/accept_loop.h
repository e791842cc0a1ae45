// File: net/accept_loop.h
//
// A listening port. It accepts connections, reads their first bytes, and passes each to its protocol's handler.
//
// quorate doesn't use gRPC's own listener. In gRPC 1.51, that listener stops accepting permanently once accept() has
// run out of descriptors (a bug like CVE-2023-4785). This loop backs off and recovers. It also limits connections per
// address, responds to HTTP/1 on the wrong port, and lets several protocols share a port.
//
// One thread polls the listening socket, a wake-up eventfd, and the connections that have sent nothing yet. A silent
// connection therefore costs a descriptor, but never a thread (F-X03). On a port that serves Kafka, a silent connection
// counts as a Kafka client, and has a Kafka client's idle timeout. The loop accepts a new connection even when the
// limit on clients is reached, because it might come from another node or a quorate tool. The loop closes such a
// connection unless its first bytes arrive within a short time.
// TLS handshakes run on the loop's thread too. A flood of handshakes therefore takes at most one core, and never
// occupies a thread that serves records. After a handler has taken a connection, the loop no longer reads from it, and
// only counts it against the connection limits (ConnectionRegistry).
//
// Call Start and Stop from one thread, and counters() from any. The protocol handlers run on the loop's thread.
#ifndef QUORATE_NET_ACCEPT_LOOP_H_
#define QUORATE_NET_ACCEPT_LOOP_H_

#include <sys/socket.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/platform.h"
#include "base/retry.h"
#include "net/connection.h"
#include "net/connection_registry.h"
#include "net/log_throttle.h"
#include "net/sniffer.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "quorate/types.h"

namespace quorate::net {

class TlsContext;

// A connection whose protocol is known. The receiver owns `fd` from now on.
using AcceptedConnection = Connection;

// Thread-safe, because several ports may share one handler.
class ConnectionHandler {
 public:
  virtual ~ConnectionHandler() = default;
  // Runs on the accept loop's thread, and must not block.
  virtual void OnConnection(AcceptedConnection connection) = 0;

  // Counts a connection whose protocol is still unknown as one of the handler's clients, until ReleaseSilent is called.
  // Returns how long the connection may stay silent, or nullopt if the client limit is reached.
  virtual std::optional<absl::Duration> AdmitSilent(const std::string& /*address*/) { return std::nullopt; }
  virtual void ReleaseSilent(const std::string& /*address*/) {}
  // Returns the limits that an operator has set for this port's clients. The loop applies them to gRPC's connections,
  // which it counts apart from the handler's.
  virtual ConnectionCaps ClientCaps() { return {}; }

  // Lets the handler decide when the port opens. The port refuses connections until the handler calls `listen`. The
  // handler may call `listen` at once and return its result, or call it later from any thread.
  virtual absl::Status ListenWhenReady(std::function<absl::Status()> listen) { return listen(); }
};

struct AcceptLoopOptions {
  Endpoint bind;  // an empty host binds all addresses, both IPv4 and IPv6
  int connections_max = 0;
  int connections_per_address_max = 0;
  absl::Duration handshake_timeout;
  // Null for a port without TLS. With TLS, every connection begins with a handshake, and its protocol is identified
  // from the decrypted bytes.
  std::shared_ptr<TlsContext> tls;
  // Takes HTTP/2 connections. Without this callback, the port refuses HTTP/2.
  absl::AnyInvocable<void(AcceptedConnection)> on_http2;
  // Takes connections that speak quorate's own TCP protocol. Without this callback, the port refuses that protocol.
  absl::AnyInvocable<void(AcceptedConnection)> on_tcp;
  // Takes connections that speak Kafka's protocol. This handler applies its own connection limits. If the handler is
  // null, Kafka connections are refused.
  std::shared_ptr<ConnectionHandler> kafka;
  // Called about once a second on the loop's thread, so that the protocol handlers can do their housekeeping.
  absl::AnyInvocable<void()> on_tick;
  // Called as often, with the limit that makes the port refuse connections, if there is one.
  absl::AnyInvocable<void(std::optional<HealthProblem>)> on_limit;
  std::shared_ptr<LogSink> log_sink;
  // For tests: stands in for accept4(2).
  std::function<int(int listen_fd, sockaddr* address, unsigned int* length)> accept;
  ExecutorFactory* executors = nullptr;  // makes the loop's thread; may be null
};

class AcceptLoop {
 public:
  struct Counters {
    uint64_t accepted = 0;
    uint64_t handed_over = 0;
    uint64_t refused_cap = 0;         // connections refused because a connection limit was reached
    uint64_t refused_protocol = 0;    // connections refused because the port doesn't serve their protocol
    uint64_t handshake_timeouts = 0;  // connections that timed out or closed before their protocol was known
    uint64_t accept_failures = 0;     // accept() calls that failed for lack of descriptors or memory
    int64_t live = 0;                 // open connections, as of the last check
    uint64_t failed_handshakes = 0;   // TLS handshakes that failed
  };

  // Binds the port, and fails with kInUse if the port is taken. Connections are refused until Start.
  static absl::StatusOr<std::unique_ptr<AcceptLoop>> Create(AcceptLoopOptions options);
  ~AcceptLoop();
  AcceptLoop(const AcceptLoop&) = delete;
  AcceptLoop& operator=(const AcceptLoop&) = delete;

  absl::Status Start();
  // Call it before Start.
  void ServeKafka(std::shared_ptr<ConnectionHandler> handler) { options_.kafka = std::move(handler); }
  // Call it before Start.
  void RefuseHttp2() { options_.on_http2 = nullptr; }
  // For a port that gives every HTTP/2 connection a relay, which takes more descriptors. Call it before Start.
  void LimitRelays(int relays_max) { relays_max_ = relays_max; }
  // Applies the Kafka handler's ClientCaps to the TCP protocol too, for a port that no node calls. Call it before
  // Start.
  void CapTcpAsClients() { caps_tcp_ = true; }
  // Closes the port and all connections that weren't handed over; no callback runs after Stop returns. A second call
  // does nothing.
  void Stop();

  [[nodiscard]] uint16_t port() const { return port_; }
  [[nodiscard]] Counters counters() const;

 private:
  // The limit against which a connection of unknown protocol counts. kRegistry is the port's own limit, and kClient is
  // the Kafka handler's client limit. kOverflow is a small allowance for connections over the client limit.
  enum class Slot : uint8_t { kRegistry, kClient, kOverflow };
  // Holds the pointer through which the `listen` callback of ConnectionHandler::ListenWhenReady calls the loop. Stop
  // clears the pointer, so calling `listen` is safe even after the loop is destroyed.
  struct ListenGate {
    std::mutex mutex;
    AcceptLoop* loop = nullptr;  // null once the loop is stopped
  };
  struct Pending {
    int fd = -1;
    Slot slot = Slot::kRegistry;
    std::string host;
    std::string peer;
    std::string bytes;
    std::shared_ptr<TlsSession> tls;  // set once the client has begun a TLS handshake
    bool secured = false;             // the handshake is complete
    bool wants_write = false;         // the handshake waits until the socket is writable
    absl::Duration silence_max;       // the longest wait for the protocol's first byte
    Instant deadline;
    bool draining = false;  // a refusal was sent, and the loop waits for the client to close
    size_t drained = 0;
  };
  using PendingList = std::list<Pending>;

  AcceptLoop(AcceptLoopOptions options, int listen_fd, platform::Wakeup wakeup, uint16_t port);

  absl::Status BeginListening();
  void Wake();
  void Run();
  void PollOnce();
  absl::Duration PollTimeout(Instant now) const;
  void AcceptSome();
  void OnAccepted(int fd, const sockaddr* address);
  void OnAcceptFailure(int error);
  void TakeSlot(Pending* pending);
  void ReleaseSlot(Pending* pending);
  void DropOldestOverflow();
  // The methods from here to Refuse return false once the connection is closed or handed over.
  bool Advance(Pending* pending);
  bool AdvancePlain(Pending* pending);
  bool BeginHandshake(Pending* pending);
  bool AdvanceTls(Pending* pending);
  bool FailHandshake(Pending* pending, const absl::Status& why);
  // Hands the connection over or refuses it, once the bytes so far identify its protocol.
  bool Dispatch(Pending* pending);
  bool GiveUp(Pending* pending);
  bool BeginDraining(Pending* pending);
  bool Drain(Pending* pending);
  bool HandOver(Pending* pending, absl::AnyInvocable<void(AcceptedConnection)>& consumer, ConnectionCaps caps = {});
  bool HandOverKafka(Pending* pending);
  // `response` is the refusal in the client's protocol. If it is empty, nothing is sent.
  bool Refuse(Pending* pending, absl::string_view why, absl::string_view response, LogLevel level = LogLevel::kWarning);
  Connection TakeConnection(Pending* pending) const;
  void Close(Pending* pending);
  void Tick(Instant now);
  [[nodiscard]] std::optional<HealthProblem> Problem(Instant now) const;
  void Log(absl::string_view kind, absl::string_view line, LogLevel level = LogLevel::kWarning);

  AcceptLoopOptions options_;
  const int listen_fd_;
  const platform::Wakeup wakeup_;
  const uint16_t port_;
  Instant accept_again_;
  Backoff accept_backoff_;
  Instant next_tick_;
  LogThrottle throttle_{absl::Seconds(10)};
  PendingList pending_;
  const std::shared_ptr<ConnectionRegistry> registry_;
  std::optional<int> relays_max_;
  bool caps_tcp_ = false;
  const int overflow_max_;
  int overflow_ = 0;
  const std::shared_ptr<ListenGate> gate_ = std::make_shared<ListenGate>();
  std::atomic<bool> listening_{false};
  std::atomic<bool> stopping_{false};
  std::unique_ptr<Executor> thread_;

  std::atomic<uint64_t> accepted_{0};
  std::atomic<uint64_t> handed_over_{0};
  std::atomic<uint64_t> refused_protocol_{0};
  std::atomic<uint64_t> handshake_timeouts_{0};
  std::atomic<uint64_t> accept_failures_{0};
  std::atomic<int64_t> live_{0};
  std::atomic<uint64_t> failed_handshakes_{0};
};

}  // namespace quorate::net

#endif  // QUORATE_NET_ACCEPT_LOOP_H_
