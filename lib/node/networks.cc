// The two networks that nodes come with: real sockets, and the in-process one.
#include "node/networks.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "base/null_argument.h"
#include "base/recognizable.h"
#include "net/accept_loop.h"
#include "net/descriptor_budget.h"
#include "net/tls_context.h"
#include "node/node_ports.h"
#include "quorate/node.h"
#include "quorate/status.h"
#include "service/by_key/key_codec.h"
#include "transport/detours.h"
#include "transport/in_process.h"
#include "transport/tcp_listener.h"
#include "transport/tcp_rpc_client.h"

namespace quorate {
namespace {

bool IsNodeCall(absl::string_view method, absl::string_view payload) {
  if (method == service::kKeyMethod) return service::IsFromInstance(payload);
  return absl::StartsWith(method, "/quorate.v1.Controller/") || absl::StartsWith(method, "/quorate.v1.Groups/");
}

class SocketNodeListener final : public Recognizable<SocketNodeListener, NodeListener> {
 public:
  explicit SocketNodeListener(std::unique_ptr<TcpListener> listener) : listener_(std::move(listener)) {}
  ~SocketNodeListener() override { listener_->Stop(absl::ZeroDuration()); }

  RpcServer* server() override { return listener_.get(); }
  absl::Status Start() override { return listener_->Start(); }
  uint16_t port() const override { return listener_->port(); }
  void Stop(absl::Duration grace) override { listener_->Stop(grace); }
  bool SupportsKafka() override { return true; }
  bool ServeKafka(std::shared_ptr<net::ConnectionHandler> handler) override {
    transport::OwnListener::Of(*listener_).ServeKafka(std::move(handler));
    return true;
  }
  bool Attach(const std::string& name, node::NetworkContext* context) override {
    transport::TcpServer& server = transport::ServerOf(*listener_);
    const NodeOptions& options = *context->options;
    const ListenerSecurity& security = options.security.Of(name);
    const bool is_for_instances = name == context->instance_listener;
    if (options.IsControllerListener(name) || is_for_instances) {
      server.gate().RecognizeNodes(IsNodeCall);
    } else if (security.sasl.has_value()) {
      server.Disable();  // No node calls this port, and an AdminClient logs in only by Kafka's protocol.
    } else {
      // An AdminClient turns to the TCP protocol when Kafka's clients have filled the port.
      transport::OwnListener::Of(*listener_).accept_loop().CapTcpAsClients();
    }
    if (is_for_instances) context->instance_doors.push_back(server.door());
    if (options.IsControllerListener(name)) context->doors.push_back(server.door());
    if (const auto accounts = context->accounts.find(name); accounts != context->accounts.end()) {
      server.RequireLogin({accounts->second, options.security.login_timeout, options.security.failed_login_delay});
    }
    return security.tls.has_value() == (server.tls() != nullptr) &&
           security.sasl.has_value() == server.requires_login();
  }

  TcpListener* listener() { return listener_.get(); }

 private:
  const std::unique_ptr<TcpListener> listener_;
};

class SocketNodeNetwork : public NodeNetwork {
 public:
  SocketNodeNetwork(std::shared_ptr<LogSink> log_sink, const node::GrpcFactories* grpc)
      : log_sink_(std::move(log_sink)), grpc_(grpc) {}

  absl::StatusOr<std::unique_ptr<NodeListener>> Listen(const Endpoint& bind, const NodeOptions& options) override {
    // A network that wraps this one may not pass ForNode on, so the node's choice is taken here too.
    use_grpc_ = grpc_ != nullptr && !options.peer_tcp;
    GrpcListenerOptions listener;
    listener.bind = bind;
    listener.connections_max = std::min(listener.connections_max, net::DescriptorBudget::OfProcess().rpc_connections());
    listener.tls = options.security.Of(bind.listener).tls;
    listener.log_sink = log_sink_;
    using Made = absl::StatusOr<std::unique_ptr<TcpListener>>;
    Made made =
        grpc_ == nullptr ? TcpListener::Create(std::move(listener)) : Made(grpc_->listener(std::move(listener)));
    if (!made.ok()) return made.status();
    return std::make_unique<SocketNodeListener>(*std::move(made));
  }

  std::unique_ptr<Transport> MakeTransport(NodeListener* listener, const Endpoint&) override {
    TcpListener* const port = listener == nullptr ? nullptr : static_cast<SocketNodeListener*>(listener)->listener();
    if (!use_grpc_) return NewTcpTransport({.listener = port, .log_sink = log_sink_});
    return grpc_->transport({.listener = static_cast<GrpcListener*>(port), .log_sink = log_sink_});
  }

  std::unique_ptr<RpcClient> MakeRpcClient() override {
    return use_grpc_ ? grpc_->client({}) : NewTcpRpcClient({}).value_or(nullptr);
  }

  std::string HostName() override {
    char name[256] = {};
    if (gethostname(name, sizeof(name) - 1) != 0 || name[0] == '\0') return "localhost";
    return name;
  }

  std::shared_ptr<NodeNetwork> ForNode(const node::NetworkContext& context) override;

 protected:
  const std::shared_ptr<LogSink> log_sink_;
  const node::GrpcFactories* const grpc_;  // null: only TCP
  std::atomic<bool> use_grpc_ = false;
};

// One value for each of a node's controller listeners. An endpoint of another name gets the first one's, so that no
// address in the log or in a hint can make the node call with less security than it is configured for.
template <typename T>
class ByControllerListener {
 public:
  void Add(const std::string& name, T value) { values_.emplace_back(name, std::move(value)); }
  [[nodiscard]] const T& Of(const Endpoint& to) const {
    for (const auto& [name, value] : values_) {
      if (name == to.listener) return value;
    }
    return values_.front().second;
  }
  [[nodiscard]] const std::vector<std::pair<std::string, T>>& all() const { return values_; }

 private:
  std::vector<std::pair<std::string, T>> values_;
};

class ControllerRpcClient final : public RpcClient {
 public:
  ControllerRpcClient(ByControllerListener<std::unique_ptr<RpcClient>> clients,
                      std::shared_ptr<const transport::Detours> detours)
      : clients_(std::move(clients)), detours_(std::move(detours)) {}
  void Call(const Endpoint& to, absl::string_view method, std::string payload, absl::Duration timeout,
            absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done) override {
    clients_.Of(to)->Call(detours_->WayTo(to), method, std::move(payload), timeout, std::move(done));
  }

 private:
  const ByControllerListener<std::unique_ptr<RpcClient>> clients_;
  const std::shared_ptr<const transport::Detours> detours_;
};

// Real sockets with one node's settings.
class ConfiguredNodeNetwork final : public SocketNodeNetwork {
 public:
  ConfiguredNodeNetwork(std::shared_ptr<LogSink> log_sink, const node::GrpcFactories* grpc,
                        const node::NetworkContext& context)
      : SocketNodeNetwork(std::move(log_sink), grpc),
        authorize_peer_(context.authorize_peer),
        doors_(context.instance_listener.empty() ? context.doors : context.instance_doors) {
    use_grpc_ = grpc != nullptr && !context.options->peer_tcp;
    std::vector<std::string> names = context.options->controller_listener_names;
    if (!context.instance_listener.empty()) names.push_back(context.instance_listener);
    for (const std::string& name : names) {
      const ListenerSecurity& security = context.options->security.Of(name);
      transport::DialSecurity dial{.tls = net::TlsContext::Of(security.tls, log_sink_)};
      if (security.login.has_value()) dial.login = std::make_shared<security::SaslLogin>(*security.login);
      security_.Add(name, std::move(dial));
    }
  }

  std::unique_ptr<Transport> MakeTransport(NodeListener* /*listener*/, const Endpoint& /*self*/) override {
    const transport::SecurityOf security_of = [security = security_](const Endpoint& to) { return security.Of(to); };
    transport::PeerTransportParts parts;
    parts.options =
        transport::HubOptionsOf(TcpTransportOptions{.log_sink = log_sink_, .authorize_peer = authorize_peer_});
    for (const auto& [name, dial] : security_.all()) {
      if (dial.tls != nullptr) parts.options.problem.Update(dial.tls->status());
    }
    parts.options.detours = detours_;
    parts.doors = doors_;
    parts.opener = use_grpc_ ? grpc_->opener(security_of) : transport::NewTcpStreamOpener(security_of);
    return transport::NewPeerTransport(std::move(parts));
  }

  std::unique_ptr<RpcClient> MakeRpcClient() override {
    ByControllerListener<std::unique_ptr<RpcClient>> clients;
    for (const auto& [name, dial] : security_.all()) {
      GrpcRpcClientOptions options;
      if (dial.tls != nullptr) options.tls.emplace().context = dial.tls;
      absl::StatusOr<std::unique_ptr<RpcClient>> client =
          use_grpc_ ? grpc_->client(options) : transport::NewTcpRpcClient(options, dial);
      if (!client.ok()) return nullptr;
      clients.Add(name, *std::move(client));
    }
    return std::make_unique<ControllerRpcClient>(std::move(clients), detours_);
  }

 private:
  const PeerAuthorizer authorize_peer_;
  const std::vector<std::shared_ptr<transport::PeerDoor>> doors_;
  const std::shared_ptr<transport::Detours> detours_ = std::make_shared<transport::Detours>();
  ByControllerListener<transport::DialSecurity> security_;
};

std::shared_ptr<NodeNetwork> SocketNodeNetwork::ForNode(const node::NetworkContext& context) {
  return std::make_shared<ConfiguredNodeNetwork>(log_sink_, grpc_, context);
}

class InProcessNodeListener final : public NodeListener {
 public:
  InProcessNodeListener(std::unique_ptr<RpcServer> server, uint16_t port) : server_(std::move(server)), port_(port) {}

  RpcServer* server() override { return server_.get(); }
  absl::Status Start() override { return absl::OkStatus(); }
  uint16_t port() const override { return port_; }
  void Stop(absl::Duration) override { server_.reset(); }

 private:
  std::unique_ptr<RpcServer> server_;
  const uint16_t port_;
};

class InProcessNodeNetwork final : public NodeNetwork {
 public:
  InProcessNodeNetwork(InProcessNetwork* network, std::string principal)
      : network_(network), principal_(std::move(principal)) {}

  absl::StatusOr<std::unique_ptr<NodeListener>> Listen(const Endpoint& bind, const NodeOptions&) override {
    if (network_ == nullptr) return NullArgument("the in-process network");
    if (bind.host.empty() || bind.port == 0) {
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                       "a listener of an in-process network needs a host and a port, not '" + bind.Address() + "'");
    }
    return std::make_unique<InProcessNodeListener>(network_->MakeRpcServer(bind), bind.port);
  }

  std::unique_ptr<Transport> MakeTransport(NodeListener*, const Endpoint& self) override {
    return network_->MakeTransport(self);
  }

  std::unique_ptr<RpcClient> MakeRpcClient() override { return transport::MakeRpcClientAs(*network_, principal_); }
  std::string HostName() override { return "localhost"; }
  bool SuppliesPrincipals() override { return !principal_.empty(); }

 private:
  InProcessNetwork* const network_;
  const std::string principal_;
};

}  // namespace

std::shared_ptr<NodeNetwork> node::NewTcpNodeNetwork(std::shared_ptr<LogSink> log_sink, const GrpcFactories* grpc) {
  return std::make_shared<SocketNodeNetwork>(std::move(log_sink), grpc);
}

std::shared_ptr<NodeNetwork> NewInProcessNodeNetwork(InProcessNetwork* network) {
  return NewInProcessNodeNetwork(network, "");
}

std::shared_ptr<NodeNetwork> NewInProcessNodeNetwork(InProcessNetwork* network, std::string principal) {
  return std::make_shared<InProcessNodeNetwork>(network, std::move(principal));
}

std::vector<HealthProblem> node::ProblemsOfListener(NodeListener& listener) {
  auto* const own = SocketNodeListener::Recognize(&listener);
  const std::optional<HealthProblem> limit =
      own == nullptr ? std::nullopt : transport::ServerOf(*own->listener()).limit();
  return limit.has_value() ? std::vector{*limit} : std::vector<HealthProblem>();
}

}  // namespace quorate
