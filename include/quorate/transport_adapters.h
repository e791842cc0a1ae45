// File: quorate/transport_adapters.h
//
// The transports that quorate brings: in process, over its own TCP protocol (link quorate::tcp), and over gRPC (link
// quorate::grpc). No gRPC type shows here.
#ifndef QUORATE_TRANSPORT_ADAPTERS_H_
#define QUORATE_TRANSPORT_ADAPTERS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/limits.h"
#include "quorate/log_sink.h"
#include "quorate/tls.h"
#include "quorate/transport.h"

namespace quorate::transport {
class OwnListener;
}  // namespace quorate::transport

namespace quorate {

// ---- In process ------------------------------------------------------------------------------------

// Connects nodes of one process by endpoint address. Thread-safe; outlives all that it made.
class InProcessNetwork {
 public:
  // Everything is delivered on `executor`, in the order of sending if that is serial. `clock` is the one that the
  // executor's timers go by; calls that get no answer end by it. Both outlive the network and what it made.
  // Null if either is null.
  static std::unique_ptr<InProcessNetwork> Create(Executor* executor, Clock* clock);
  virtual ~InProcessNetwork() = default;

  // A transport that is reached under `self`'s address.
  virtual std::unique_ptr<Transport> MakeTransport(const Endpoint& self) = 0;
  // A server under `self`'s address, and a client that reaches all of them.
  virtual std::unique_ptr<RpcServer> MakeRpcServer(const Endpoint& self) = 0;
  virtual std::unique_ptr<RpcClient> MakeRpcClient() = 0;

  // Faults for tests: cuts or restores what goes from one address to another. A cut breaks the connections that
  // `from` opened to `to`; one that `to` opened stays, but what `from` answers on it is lost (a one-way
  // partition). RPC clients have no address of their own; theirs is "".
  virtual void SetLink(const std::string& from_address, const std::string& to_address, bool up) = 0;

  struct Counters {
    uint64_t sent = 0;         // handed to the executor
    uint64_t unreachable = 0;  // dropped by the sender: no connection, no return path
    uint64_t overflowed = 0;   // dropped by the sender: limits::kPeerSendQueueBytesMax wait already
    uint64_t lost = 0;         // dropped on the way: link cut, receiver gone
    uint64_t refused = 0;      // dropped by the receiver's checks
  };
  [[nodiscard]] virtual Counters counters() const = 0;
};

// ---- Over sockets ----------------------------------------------------------------------------------

struct GrpcListenerOptions {
  Endpoint bind = {};  // port 0: any free one
  int connections_max = limits::kConnectionsMax;
  int connections_per_address_max = limits::kConnectionsPerAddressMax;
  absl::Duration handshake_timeout = absl::Seconds(10);
  absl::Duration call_timeout_max = absl::Seconds(60);
  std::shared_ptr<LogSink> log_sink = {};  // null: NullLogSink()
  std::optional<TlsOptions> tls = {};      // nullopt: the port is plain
  // Closes a gRPC connection whose HTTP/2 header doesn't end, which gRPC 1.51 would parse for many seconds. Each gRPC
  // message takes a detour through another thread for that. False saves the detour on a plain port that you trust.
  bool limit_http2_headers = true;
  // Makes the port's threads, but not gRPC's own. Null: ThreadExecutorFactory(). It must outlive the listener and its
  // transports, which use it too. The executors "quorate-accept", "quorate-peer" and "quorate-rpc" each run one task,
  // which waits for sockets until the end. So each of these needs a thread of its own.
  ExecutorFactory* executors = nullptr;
};
using TcpListenerOptions = GrpcListenerOptions;

// A port with an accept loop of our own behind it: it survives running out of descriptors, and will tell
// protocols apart by their first bytes. Serves RPC methods and, if a transport was made for it, peers. Handlers run on
// the thread that read the request, and must not block.
// Several quorums can share one if their cluster ids differ. For more than a few, use a QuorumHost.
class TcpListener : public RpcServer {
 public:
  // Binds at once, so that a port in use is found out before anything else starts (kInUse).
  static absl::StatusOr<std::unique_ptr<TcpListener>> Create(TcpListenerOptions options);
  // Accepts from now on. Once.
  virtual absl::Status Start() = 0;
  [[nodiscard]] virtual uint16_t port() const = 0;  // the real one
  // Refuses new calls, waits for running ones up to `grace`, cancels the rest. Idempotent. Not from a handler.
  virtual void Stop(absl::Duration grace) = 0;

  struct Counters {
    uint64_t accepted = 0;
    uint64_t served = 0;              // spoke a protocol that the port serves
    uint64_t refused_cap = 0;         // over a cap
    uint64_t refused_protocol = 0;    // garbage, HTTP/1, TLS to a plain port
    uint64_t handshake_timeouts = 0;  // said nothing for too long, or hung up before
    uint64_t accept_failures = 0;     // out of descriptors or memory
    int64_t live = 0;                 // connections now, as of the last look
  };
  [[nodiscard]] virtual Counters counters() const = 0;

 private:
  friend class GrpcListener;
  TcpListener() = default;
};

// A port that serves its methods and peers over gRPC as well. gRPC starts with the first caller that speaks it.
class GrpcListener : public TcpListener {
 public:
  static absl::StatusOr<std::unique_ptr<GrpcListener>> Create(GrpcListenerOptions options);

 private:
  friend class transport::OwnListener;
  GrpcListener() = default;
};

struct GrpcTransportOptions {
  // Where peers reach us; null: we only call out (a broker-only node). Outlives the transport; the
  // transport must be made before the listener starts.
  GrpcListener* listener = nullptr;
  absl::Duration reconnect_backoff_min = absl::Milliseconds(10);
  absl::Duration reconnect_backoff_max = absl::Milliseconds(500);
  absl::Duration connect_timeout = absl::Seconds(2);
  std::shared_ptr<LogSink> log_sink = {};  // null: NullLogSink()
  PeerAuthorizer authorize_peer = {};      // null: every peer that reaches the listener
  std::optional<TlsOptions> tls = {};      // for outgoing connections; nullopt: the listener's
};
class GrpcTransport : public Transport {
 public:
  struct Counters {
    uint64_t sent = 0;
    uint64_t received = 0;
    uint64_t connects = 0;           // connections of ours that came to stand
    uint64_t disconnects = 0;        // losses reported to the handler
    uint64_t dropped_no_path = 0;    // sent to a peer that isn't connected
    uint64_t dropped_invalid = 0;    // ours, but not fit to be sent: foreign identity, a field or a size out of bounds
    uint64_t cut_slow_readers = 0;   // streams cut because their queue was full
    uint64_t refused_hellos = 0;     // wrong cluster, wrong replica, ourselves, malformed
    uint64_t refused_malformed = 0;  // messages that don't decode
    uint64_t refused_address = 0;    // messages for somebody else or in the wrong direction
  };
  [[nodiscard]] virtual Counters counters() const = 0;
};
// It dials by gRPC. Its peers may dial it by either protocol.
std::unique_ptr<GrpcTransport> NewGrpcTransport(GrpcTransportOptions options);

// As GrpcTransportOptions.
struct TcpTransportOptions {
  TcpListener* listener = nullptr;
  absl::Duration reconnect_backoff_min = absl::Milliseconds(10);
  absl::Duration reconnect_backoff_max = absl::Milliseconds(500);
  absl::Duration connect_timeout = absl::Seconds(2);
  std::shared_ptr<LogSink> log_sink = {};
  PeerAuthorizer authorize_peer = {};
  std::optional<TlsOptions> tls = {};
};
using TcpTransport = GrpcTransport;  // it has the same counters
// It dials by the TCP protocol, which needs less time and CPU than gRPC. Its listener may be a GrpcListener.
std::unique_ptr<TcpTransport> NewTcpTransport(TcpTransportOptions options);

struct GrpcRpcClientOptions {
  absl::Duration connect_timeout = absl::Seconds(2);
  absl::Duration call_timeout_max = absl::Seconds(60);  // longer ones are cut to this
  size_t channels_max = 64;                             // the least recently used one is closed for a new one
  std::optional<TlsOptions> tls = {};                   // nullopt: plain connections
};
// Keeps one connection per address. A call that can't connect fails at once; the next one tries anew. Destroying
// the client cancels its calls and waits for their continuations, so don't do it inside of one.
std::unique_ptr<RpcClient> NewGrpcRpcClient(GrpcRpcClientOptions options = {});
// The same over the TCP protocol. It fails if the TLS options don't load, or the system has no thread to give.
using TcpRpcClientOptions = GrpcRpcClientOptions;
absl::StatusOr<std::unique_ptr<RpcClient>> NewTcpRpcClient(const TcpRpcClientOptions& options = {});

}  // namespace quorate

#endif  // QUORATE_TRANSPORT_ADAPTERS_H_
