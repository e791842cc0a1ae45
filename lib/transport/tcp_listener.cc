// Implements the public factory functions of the library quorate::tcp. They create the listener, the transport and the
// RPC client that work without gRPC.
#include "transport/tcp_listener.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/mutex.h"
#include "net/monotonic.h"
#include "net/sockets.h"
#include "net/tls_context.h"
#include "quorate/status.h"
#include "transport/tcp_rpc_client.h"

namespace quorate {
namespace {

class TcpListenerImpl final : public transport::OwnListener {
 public:
  explicit TcpListenerImpl(const TcpListenerOptions& options) : server_(options) {}
  ~TcpListenerImpl() override { Stop(absl::ZeroDuration()); }

  absl::Status Bind(const TcpListenerOptions& options) {
    absl::StatusOr<net::AcceptLoopOptions> port = transport::PortOptions(options, &server_);
    if (!port.ok()) return port.status();
    port->on_tick = [this] { server_.Tick(net::MonotonicNow()); };
    absl::StatusOr<std::unique_ptr<net::AcceptLoop>> loop = net::AcceptLoop::Create(*std::move(port));
    if (!loop.ok()) return loop.status();
    loop_ = *std::move(loop);
    return absl::OkStatus();
  }

  void Handle(std::string method, RpcHandler handler) override {
    if (!handler) return;  // the method stays unimplemented
    server_.Handle(method, &(handlers_[method] = server_.guard().Guarded(method, std::move(handler))));
  }
  absl::Status Start() override {
    const MutexLock lock(mutex_);
    if (std::exchange(started_, true)) {
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                       "the listener was already started or stopped; it can start only once");
    }
    const absl::Status started = server_.Start();
    return started.ok() ? loop_->Start() : started;
  }
  void Stop(absl::Duration grace) override {
    const MutexLock lock(mutex_);
    started_ = true;
    if (loop_ != nullptr) loop_->Stop();
    server_.BeginStop();
    server_.AwaitStop(net::MonotonicNow() + std::clamp(grace, absl::ZeroDuration(), absl::Hours(1)));
  }
  [[nodiscard]] uint16_t port() const override { return loop_->port(); }
  [[nodiscard]] Counters counters() const override { return transport::CountersOf(*loop_); }
  void ServeKafka(std::shared_ptr<net::ConnectionHandler> handler) override { loop_->ServeKafka(std::move(handler)); }
  net::AcceptLoop& accept_loop() override { return *loop_; }
  transport::TcpServer& tcp_server() override { return server_; }

 private:
  std::map<std::string, RpcHandler> handlers_;
  transport::TcpServer server_;
  std::unique_ptr<net::AcceptLoop> loop_;
  Mutex mutex_;  // held during Start and Stop
  bool started_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace

absl::StatusOr<std::unique_ptr<TcpListener>> TcpListener::Create(TcpListenerOptions options) {
  auto listener = std::make_unique<TcpListenerImpl>(options);
  if (absl::Status bound = listener->Bind(options); !bound.ok()) return bound;
  return std::unique_ptr<TcpListener>(std::move(listener));
}

std::unique_ptr<TcpTransport> NewTcpTransport(TcpTransportOptions options) {
  transport::PeerTransportParts parts = transport::PartsOf(transport::HubOptionsOf(options), options.listener);
  parts.opener = transport::NewTcpStreamOpener(transport::DialWith(options.tls, options.listener, &parts),
                                               parts.options.executors);
  return transport::NewPeerTransport(std::move(parts));
}

absl::StatusOr<std::unique_ptr<RpcClient>> NewTcpRpcClient(const TcpRpcClientOptions& options) {
  transport::DialSecurity security{.tls = net::TlsContext::Of(options.tls)};
  if (security.tls != nullptr && !security.tls->status().ok()) return security.tls->status();
  return transport::NewTcpRpcClient(options, std::move(security));
}

namespace transport {

absl::StatusOr<net::AcceptLoopOptions> PortOptions(const TcpListenerOptions& options, TcpServer* server) {
  net::AcceptLoopOptions loop;
  loop.bind = options.bind;
  loop.connections_max = net::CapByDescriptors(options.connections_max);
  loop.connections_per_address_max = options.connections_per_address_max;
  loop.handshake_timeout = options.handshake_timeout;
  loop.tls = server->tls();
  if (loop.tls != nullptr) {
    if (absl::Status usable = loop.tls->CheckServer(); !usable.ok()) return usable;
  }
  loop.on_tcp = [server](net::Connection connection) { server->OnConnection(std::move(connection)); };
  loop.on_limit = [server](std::optional<HealthProblem> problem) { server->NoteLimit(std::move(problem)); };
  loop.log_sink = options.log_sink;
  loop.executors = options.executors;
  return loop;
}

TcpListener::Counters CountersOf(const net::AcceptLoop& loop) {
  const net::AcceptLoop::Counters c = loop.counters();
  return {c.accepted,           c.handed_over,     c.refused_cap, c.refused_protocol,
          c.handshake_timeouts, c.accept_failures, c.live};
}

void HandleStream(TcpListener* listener, std::string method, ByteStreamFactory factory) {
  ServerOf(*listener).HandleStream(std::move(method), std::move(factory));
}

bool HandlesStream(TcpListener* listener, const std::string& method) {
  return ServerOf(*listener).FindStream(method) != nullptr;
}

PeerTransportParts PartsOf(HubOptions options, TcpListener* listener) {
  PeerTransportParts parts;
  parts.options = std::move(options);
  if (listener == nullptr) return parts;
  parts.doors = {ServerOf(*listener).door()};
  parts.options.executors = ServerOf(*listener).executors();
  return parts;
}

std::shared_ptr<net::TlsContext> OutgoingTls(const std::optional<TlsOptions>& tls, TcpListener* listener,
                                             std::shared_ptr<LogSink> log_sink) {
  if (!tls.has_value() && listener != nullptr) return ServerOf(*listener).tls();
  return net::TlsContext::Of(tls, std::move(log_sink));
}

SecurityOf DialWith(const std::optional<TlsOptions>& tls, TcpListener* listener, PeerTransportParts* parts) {
  const DialSecurity security{.tls = OutgoingTls(tls, listener, parts->options.log_sink)};
  if (security.tls != nullptr) parts->options.problem = security.tls->status();
  if (security.tls != nullptr && !tls.has_value()) security.tls->MarkAsBetweenMembers();
  return [security](const Endpoint& /*to*/) { return security; };
}

}  // namespace transport
}  // namespace quorate
