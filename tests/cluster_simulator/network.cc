#include "cluster_simulator/network.h"

#include <vector>

#include "absl/strings/str_cat.h"
#include "node/rpc_replica_channel.h"
#include "quorate/status.h"
#include "wire/big_endian.h"

namespace quorate::cluster_simulator {

namespace {

// The simulated network resends a dropped request or response at this interval, like TCP, until the call ends.
constexpr absl::Duration kRetransmission = absl::Milliseconds(300);

int HostOf(const Endpoint& endpoint) { return endpoint.host.back() - '0'; }

absl::Status Refused(const Endpoint& to) {
  return MakeError(Reason::kUnreachable, Outcome::kNotApplied,
                   absl::StrCat("can't connect to ", to.Address(), ": Connection refused"));
}

}  // namespace

// Delivers a transport's events on a Lane, which is a simulated thread. While a process is paused, its Lanes don't run,
// so the events wait until the process resumes.
class PeerRelay final : public PeerHandler {
 public:
  PeerRelay(std::unique_ptr<Transport> transport, Scheduler* scheduler, const Gate* gate,
            absl::AnyInvocable<bool(int)> hears)
      : hears_(std::move(hears)), lane_(scheduler, gate), transport_(std::move(transport)) {}

  void OnMessage(Message message) override {
    if (!hears_(message.from.id.value())) return;
    Relay([this, message = std::move(message)]() mutable { handler_->OnMessage(std::move(message)); });
  }
  void OnPeerDisconnected(NodeId peer) override {
    Relay([this, peer] { handler_->OnPeerDisconnected(peer); });
  }
  void OnPeerConnected(NodeId peer) override {
    Relay([this, peer] { handler_->OnPeerConnected(peer); });
  }
  absl::Status OnIntroduction(const PeerIntroduction& introduction) override {
    Relay([this, introduction] { handler_->OnIntroduction(introduction).IgnoreError(); });
    return absl::OkStatus();
  }

  void set_handler(PeerHandler* handler) { handler_ = handler; }
  Transport& transport() { return *transport_; }

 private:
  void Relay(Task task) {
    if (handler_ == nullptr) return;
    lane_.Post([this, task = std::move(task)]() mutable {
      if (handler_ != nullptr) std::move(task)();
    });
  }

  absl::AnyInvocable<bool(int)> hears_;
  PeerHandler* handler_ = nullptr;
  Lane lane_;
  const std::unique_ptr<Transport> transport_;
};

Endpoint BrokerEndpointOf(int host) { return {"PLAINTEXT", absl::StrCat("node-", host), 9092}; }
Endpoint ControllerEndpointOf(int host) { return {"CONTROLLER", absl::StrCat("node-", host), 9093}; }

class Network::PeerTransport final : public Transport {
 public:
  PeerTransport(Network* network, int host, const Gate* gate, const Endpoint& self)
      : network_(network),
        host_(host),
        relay_(std::make_unique<PeerRelay>(
            network->peers_->MakeTransport(self), network->scheduler_, gate,
            [network, host](int from) { return network->LinkOf(from, host) != Link::kDropping; })) {}
  ~PeerTransport() override { Stop(); }

  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
    relay_->set_handler(handler);
    return relay_->transport().Start(identity, relay_.get());
  }
  [[nodiscard]] bool carries_standing() const override { return true; }
  [[nodiscard]] bool carries_repairs() const override { return true; }
  void SetPeer(NodeId peer, const Endpoint& endpoint) override {
    if (relay_ != nullptr) relay_->transport().SetPeer(peer, endpoint);
  }
  void ForgetPeer(NodeId peer) override {
    if (relay_ != nullptr) relay_->transport().ForgetPeer(peer);
  }
  void Send(Message message) override {
    if (relay_ == nullptr || network_->hosts_[host_] != HostState::kRunning) return;
    relay_->transport().Send(std::move(message));
  }
  void Stop() override {
    if (relay_ == nullptr) return;
    relay_->set_handler(nullptr);
    if (network_->hosts_[host_] == HostState::kPoweredOff) network_->silent_transports_[host_] = std::move(relay_);
    relay_.reset();
  }

 private:
  Network* const network_;
  const int host_;
  std::unique_ptr<PeerRelay> relay_;
};

class Network::Listener final : public NodeListener, public RpcServer {
 public:
  Listener(Network* network, Endpoint self, const Gate* gate)
      : network_(network), self_(std::move(self)), lane_(network->scheduler_, gate) {}
  ~Listener() override { Stop(absl::ZeroDuration()); }

  RpcServer* server() override { return this; }
  absl::Status Start() override {
    network_->listeners_[self_.Address()] = this;
    return absl::OkStatus();
  }
  [[nodiscard]] uint16_t port() const override { return self_.port; }
  void Stop(absl::Duration /*grace*/) override {
    network_->listeners_.erase(self_.Address());
    handlers_.clear();
  }
  void Handle(std::string method, RpcHandler handler) override { handlers_[std::move(method)] = std::move(handler); }

  void Serve(const std::string& method, RpcRequest request, RpcReply reply) {
    lane_.Post([this, method, request = std::move(request), reply = std::move(reply)]() mutable {
      if (handlers_.empty()) return std::move(reply)(Refused(self_));
      const auto handler = handlers_.find(method);
      if (handler == handlers_.end()) return std::move(reply)(absl::UnimplementedError(method));
      request.method = handler->first;
      handler->second(std::move(request), std::move(reply));
    });
  }

 private:
  Network* const network_;
  const Endpoint self_;
  std::map<std::string, RpcHandler> handlers_;
  Lane lane_;
};

class Network::Client final : public RpcClient {
 public:
  Client(Network* network, int host, const Gate* gate)
      : network_(network), host_(host), lane_(network->scheduler_, gate) {}
  ~Client() override {
    // A callback may add a call to the map, so look up the next call by id instead of keeping an iterator.
    for (auto call = network_->calls_.begin(); call != network_->calls_.end();) {
      const uint64_t id = call->first;
      if (call->second.client == this) {
        network_->Complete(id, MakeError(Reason::kShuttingDown, Outcome::kUnknown, "the client was closed"));
      }
      call = network_->calls_.upper_bound(id);
    }
  }

  void Call(const Endpoint& to, absl::string_view method, std::string payload, absl::Duration timeout,
            RpcReply done) override {
    Network* const network = network_;
    const uint64_t id = ++network->last_call_;
    if (host_ != kClientHost) ++network->calls_between_nodes_;
    const Executor::TimerId timer = lane_.PostAt(network->scheduler_->Now() + timeout, [network, id] {
      network->Complete(id, MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown, "no response in time"));
    });
    network->calls_[id] = {this, host_, -1, timer, std::move(done), network->DelayOf(host_, method, payload)};
    const absl::Duration delay = network->latency_ + network->DelayOf(host_, method, payload);
    if (network->hosts_[host_] != HostState::kRunning) return;
    RpcRequest request{{}, std::move(payload), timeout, absl::StrCat("node-", host_)};
    network->scheduler_->After(delay,
                               [network, id, to, name = std::string(method), request = std::move(request)]() mutable {
                                 network->Deliver(id, to, name, std::move(request));
                               });
  }

  Lane& lane() { return lane_; }

 private:
  Network* const network_;
  const int host_;
  Lane lane_;
};

class Network::View final : public NodeNetwork {
 public:
  View(Network* network, int host, const Gate* gate) : network_(network), host_(host), gate_(gate) {}

  absl::StatusOr<std::unique_ptr<NodeListener>> Listen(const Endpoint& bind, const NodeOptions& /*options*/) override {
    return std::make_unique<Listener>(network_, bind, gate_);
  }
  std::unique_ptr<Transport> MakeTransport(NodeListener* /*listener*/, const Endpoint& /*self*/) override {
    return std::make_unique<PeerTransport>(network_, host_, gate_, ControllerEndpointOf(host_));
  }
  std::unique_ptr<RpcClient> MakeRpcClient() override { return std::make_unique<Client>(network_, host_, gate_); }
  std::string HostName() override { return absl::StrCat("node-", host_); }

 private:
  Network* const network_;
  const int host_;
  const Gate* const gate_;
};

Network::Network(Scheduler* scheduler, absl::Duration latency)
    : scheduler_(scheduler), latency_(latency), peers_(InProcessNetwork::Create(scheduler, scheduler)) {}

Network::~Network() = default;

std::shared_ptr<NodeNetwork> Network::Attach(int host, const Gate* gate) {
  return std::make_shared<View>(this, host, gate);
}

void Network::SetHostState(int host, HostState state) {
  hosts_[host] = state;
  if (state == HostState::kPoweredOff) return;
  silent_transports_.erase(host);
  ResetCallsTo(host);
}

void Network::ResetCallsTo(int host) {
  for (const auto& [id, call] : calls_) {
    if (call.served_by != host) continue;
    Respond(id, host, MakeError(Reason::kUnreachable, Outcome::kUnknown, "Connection reset by peer"));
  }
}

void Network::SetLink(int from, int to, Link link) {
  links_[{from, to}] = link;
  peers_->SetLink(ControllerEndpointOf(from).Address(), ControllerEndpointOf(to).Address(), link != Link::kRejecting);
}

void Network::HealLinks() {
  for (const auto& [ends, link] : links_) SetLink(ends.first, ends.second, Link::kUp);
}

absl::Duration Network::DelayOf(int from, absl::string_view method, absl::string_view payload) const {
  if (delay_ == nullptr || from == kClientHost || method != node::kKafkaCall) return absl::ZeroDuration();
  return delay_(static_cast<wire::ApiKey>(wire::ReadBigEndian<int16_t>(payload.data())));
}

Link Network::LinkOf(int from, int to) const {
  const auto link = links_.find({from, to});
  return link == links_.end() ? Link::kUp : link->second;
}

void Network::Deliver(uint64_t call, const Endpoint& to, const std::string& method, RpcRequest request) {
  const auto pending = calls_.find(call);
  if (pending == calls_.end()) return;
  const int host = HostOf(to);
  const Link link = LinkOf(pending->second.from, host);
  if (link == Link::kDropping || (link == Link::kUp && hosts_[host] == HostState::kPoweredOff)) {
    return scheduler_->After(kRetransmission, [this, call, to, method, request = std::move(request)]() mutable {
      Deliver(call, to, method, std::move(request));
    });
  }
  if (link == Link::kRejecting) return Respond(call, pending->second.from, Refused(to));
  const auto listener = listeners_.find(to.Address());
  if (listener == listeners_.end()) return Respond(call, host, Refused(to));
  pending->second.served_by = host;
  listener->second->Serve(method, std::move(request), [this, call, host](absl::StatusOr<std::string> response) {
    if (hosts_[host] == HostState::kRunning) Respond(call, host, std::move(response));
  });
}

void Network::Respond(uint64_t call, int host, absl::StatusOr<std::string> response) {
  const auto known = calls_.find(call);
  const absl::Duration delay =
      known == calls_.end() ? absl::ZeroDuration() : std::exchange(known->second.response_delay, {});
  scheduler_->After(latency_ + delay, [this, call, host, response = std::move(response)]() mutable {
    const auto pending = calls_.find(call);
    if (pending == calls_.end()) return;
    if (LinkOf(host, pending->second.from) == Link::kDropping) {
      return scheduler_->After(kRetransmission, [this, call, host, response = std::move(response)]() mutable {
        Respond(call, host, std::move(response));
      });
    }
    pending->second.client->lane().Post(
        [this, call, response = std::move(response)]() mutable { Complete(call, std::move(response)); });
  });
}

void Network::Complete(uint64_t call, absl::StatusOr<std::string> response) {
  auto pending = calls_.extract(call);
  if (pending.empty()) return;
  pending.mapped().client->lane().Cancel(pending.mapped().timer);
  std::move(pending.mapped().done)(std::move(response));
}

}  // namespace quorate::cluster_simulator
