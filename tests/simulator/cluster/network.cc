#include "simulator/cluster/network.h"

#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/server/rpc_replica_channel.h"
#include "quorate/status.h"
#include "simulator/cluster/plan.h"
#include "transport/wrong_node.h"
#include "wire/big_endian.h"

namespace quorate::cluster_simulator {

namespace {

// The simulated network resends a dropped request or response at this interval, like TCP, until the call ends.
constexpr absl::Duration kRetransmission = absl::Milliseconds(300);
constexpr absl::Duration kBackedOffRetransmission = absl::Seconds(1);  // after the call has ended

int HostOf(const Endpoint& endpoint) { return endpoint.host.back() - '0'; }

wire::ApiKey ApiKeyOf(absl::string_view payload) {
  return static_cast<wire::ApiKey>(wire::ReadBigEndian<int16_t>(payload.data()));
}

bool IsMarker(absl::string_view method, absl::string_view payload) {
  return method == kafka::kKafkaCall && ApiKeyOf(payload) == wire::ApiKey::kWriteTxnMarkers;
}

std::string KindOfCall(absl::string_view method, absl::string_view payload) {
  return std::string(method == kafka::kKafkaCall ? payload.substr(0, sizeof(int16_t)) : method);
}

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
            absl::AnyInvocable<bool(int)> hears, Wires* wires, int host)
      : scheduler_(scheduler),
        wires_(wires),
        host_(host),
        hears_(std::move(hears)),
        lane_(scheduler, gate),
        transport_(std::move(transport)) {}

  void OnMessage(Message message) override {
    if (!hears_(message.from.id.value())) return;
    if (wires_ != nullptr) return Carry(std::move(message));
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
  void set_latency(absl::Duration latency) { latency_ = latency; }
  Transport& transport() { return *transport_; }

 private:
  // Like the TCP transport, this reports the parts of a message that takes long.
  void Carry(Message message) {
    constexpr absl::Duration kPartInterval = absl::Milliseconds(20);
    size_t bytes = 100;
    if (const auto* response = std::get_if<FetchResponse>(&message.body)) {
      for (const Batch& batch : response->batches) bytes += batch.size();
    }
    const auto [first, last] = wires_->Send(scheduler_->Now(), message.from.id.value(), host_,
                                            message.IsResponse() ? "raft response" : "raft", bytes, /*dials=*/false);
    const int64_t parts = (last - first) / kPartInterval;
    for (int64_t i = 0; i < parts; ++i) {
      const PeerMessagePart part{message.from.id, message.from_incarnation, message.IsResponse(),
                                 bytes / static_cast<size_t>(parts)};
      lane_.PostAt(first + i * kPartInterval, [this, part] {
        if (handler_ != nullptr) handler_->OnPeerMessagePart(part);
      });
    }
    lane_.PostAt(last, [this, message = std::move(message)]() mutable {
      if (handler_ != nullptr) handler_->OnMessage(std::move(message));
    });
  }
  void Relay(Task task) {
    if (handler_ == nullptr) return;
    Task relayed = [this, task = std::move(task)]() mutable {
      if (handler_ != nullptr) std::move(task)();
    };
    if (latency_ == absl::ZeroDuration()) return lane_.Post(std::move(relayed));
    lane_.PostAt(scheduler_->Now() + latency_, std::move(relayed));
  }

  Scheduler* const scheduler_;
  Wires* const wires_;
  const int host_;
  absl::AnyInvocable<bool(int)> hears_;
  PeerHandler* handler_ = nullptr;
  absl::Duration latency_;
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
            [network, host, is_quorum = self == ControllerEndpointOf(host)](int from) {
              if (is_quorum && network->starved_.contains(host)) return false;
              return network->LinkOf(network->HostOfNode(from), host) != Link::kDropping;
            },
            network->wires_.get(), host)) {
    if (self != ControllerEndpointOf(host)) relay_->set_latency(network->latency_);
  }
  ~PeerTransport() override { Stop(); }

  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
    relay_->set_handler(handler);
    return relay_->transport().Start(identity, relay_.get());
  }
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
    if (network_->hosts_[host_] == HostState::kPoweredOff)
      network_->silent_transports_.emplace(host_, std::move(relay_));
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
    network_->listeners_[{HostOf(self_), self_.port}] = this;
    return absl::OkStatus();
  }
  [[nodiscard]] uint16_t port() const override { return self_.port; }
  void Stop(absl::Duration /*grace*/) override {
    network_->listeners_.erase({HostOf(self_), self_.port});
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
    const std::string kind = KindOfCall(method, payload);
    network->calls_[id] = {this,    host_, -1, timer, std::move(done), network->DelayOf(host_, method, payload),
                           nullptr, kind};
    const absl::Duration delay =
        network->TravelTime(host_, HostOf(to), kind, payload.size(), method == kafka::kKafkaCall) +
        network->DelayOf(host_, method, payload);
    if (network->hosts_[host_] != HostState::kRunning) return;
    const bool stalls = network->Stalls(host_, method, payload);
    RpcRequest request{{}, std::move(payload), timeout, absl::StrCat("node-", host_)};
    network->After(delay, &Network::Deliver, {id, host_, to, std::string(method), std::move(request), stalls});
  }

  Lane& lane() { return lane_; }
  std::optional<Connection>& ConnectionTo(const Endpoint& to) {
    std::optional<Connection>& connection = connections_[{HostOf(to), to.port}];
    if (connection.has_value() && connection->life != network_->lives_[connection->host]) connection.reset();
    return connection;
  }

 private:
  std::map<std::pair<int, uint16_t>, std::optional<Connection>> connections_;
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
  std::unique_ptr<Transport> MakeTransport(NodeListener* listener, const Endpoint& self) override {
    const bool is_for_groups = listener != nullptr && self == BrokerEndpointOf(host_);
    return std::make_unique<PeerTransport>(network_, host_, gate_, is_for_groups ? self : ControllerEndpointOf(host_));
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
  ++lives_[host];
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
  starved_.clear();
  stalls_end_ = swap_end_ = scheduler_->Now();
}

void Network::StallRequests(absl::Duration span, uint64_t seed) {
  stalls_end_ = scheduler_->Now() + span;
  random_ = Xoshiro(seed);
  stalled_kinds_.clear();
}

// Only some kinds of requests stall, so that the cluster moves on while they wait.
bool Network::Stalls(int from, absl::string_view method, absl::string_view payload) {
  if (from == kClientHost || !stalls()) return false;
  const bool is_marker = IsMarker(method, payload);
  const std::string kind = KindOfCall(method, payload);
  return stalled_kinds_.try_emplace(kind, is_marker || random_.Below(3) == 0).first->second && random_.Below(3) == 0;
}

void Network::SwapAddresses(int one, int other, absl::Duration span) {
  swapped_ = {one, other};
  swap_end_ = scheduler_->Now() + span;
}

int Network::Resolve(int from, const Endpoint& to) {
  const int host = HostOf(to);
  if (from == kClientHost || scheduler_->Now() >= swap_end_) return host;
  if (host == swapped_.first) return swapped_.second;
  return host == swapped_.second ? swapped_.first : host;
}

absl::Duration Network::DelayOf(int from, absl::string_view method, absl::string_view payload) const {
  if (delay_ == nullptr || from == kClientHost || method != kafka::kKafkaCall) return absl::ZeroDuration();
  return delay_(ApiKeyOf(payload));
}

absl::Duration Network::TravelTime(int from, int to, const std::string& connection, size_t bytes, bool dials) {
  if (wires_ == nullptr || from == kClientHost || to == kClientHost) return latency_;
  const Instant now = scheduler_->Now();
  return latency_ + (wires_->Send(now, from, to, connection, bytes, dials).last_byte - now);
}

Link Network::LinkOf(int from, int to) const {
  const auto link = links_.find({from, to});
  return link == links_.end() ? Link::kUp : link->second;
}

void Network::After(absl::Duration delay, void (Network::*step)(Packet), Packet packet) {
  scheduler_->After(delay, [this, step, packet = std::move(packet)]() mutable { (this->*step)(std::move(packet)); });
}

void Network::Deliver(Packet packet) {
  const uint64_t call = packet.call;
  const auto pending = calls_.find(call);
  if (pending == calls_.end()) {
    if (!packet.connection.has_value()) return;
    return After(absl::Milliseconds(Pick(random_, {0, 30, 100, 200, 400, 1500})), &Network::DeliverAbandoned,
                 std::move(packet));
  }
  std::optional<Connection>& connection = pending->second.client->ConnectionTo(packet.to);
  packet.connection = connection;
  const int host = connection.has_value() ? connection->host : Resolve(packet.from, packet.to);
  const Link link = LinkOf(packet.from, host);
  const bool is_dropped = link == Link::kDropping || (link == Link::kUp && hosts_[host] == HostState::kPoweredOff);
  if (is_dropped || (packet.stalls && stalls())) {
    return After(kRetransmission, &Network::Deliver, std::move(packet));
  }
  if (link == Link::kRejecting) return Respond(call, packet.from, Refused(packet.to));
  const auto listener = listeners_.find({host, packet.to.port});
  if (listener == listeners_.end()) return Respond(call, host, Refused(packet.to));
  if (!connection.has_value() && host != HostOf(packet.to)) ++wrong_connections_;
  if (!connection.has_value()) connection = {host, lives_[host], scheduler_->Now()};
  pending->second.connection = &connection;
  pending->second.served_by = host;
  listener->second->Serve(packet.method, std::move(packet.request),
                          [this, call, host](absl::StatusOr<std::string> response) {
                            if (hosts_[host] == HostState::kRunning) Respond(call, host, std::move(response));
                          });
}

// The request arrives even if its caller has reset the connection, because a proxy or a queue may hold it already.
void Network::DeliverAbandoned(Packet packet) {
  const auto [host, life, opened_at] = *packet.connection;
  const auto listener = listeners_.find({host, packet.to.port});
  if (packet.call < abandoned_from_ || life != lives_[host] || listener == listeners_.end()) return;
  if (LinkOf(packet.from, host) != Link::kUp) {
    return After(kBackedOffRetransmission, &Network::DeliverAbandoned, std::move(packet));
  }
  ++late_requests_;
  listener->second->Serve(packet.method, packet.request, [](const absl::StatusOr<std::string>&) {});
  // A stale marker can do harm only while a transaction is open, so it arrives again and again.
  if (IsMarker(packet.method, packet.request.payload) && random_.Below(40) != 0) {
    After(absl::Milliseconds(50), &Network::DeliverAbandoned, std::move(packet));
  }
}

void Network::Respond(uint64_t call, int host, absl::StatusOr<std::string> response) {
  const auto known = calls_.find(call);
  absl::Duration delay = latency_;
  if (known != calls_.end()) {
    PendingCall& caller = known->second;
    delay =
        std::exchange(caller.response_delay, {}) +
        TravelTime(host, caller.from, caller.kind + " response", response.ok() ? response->size() : 0, /*dials=*/false);
  }
  scheduler_->After(delay, [this, call, host, response = std::move(response)]() mutable {
    const auto pending = calls_.find(call);
    if (pending == calls_.end()) return;
    if (LinkOf(host, pending->second.from) == Link::kDropping) {
      return scheduler_->After(kRetransmission, [this, call, host, response = std::move(response)]() mutable {
        Respond(call, host, std::move(response));
      });
    }
    std::optional<Connection>* const connection = pending->second.connection;
    if (connection != nullptr && connection->has_value() && transport::MayBeWrongNode(response.status()) &&
        scheduler_->Now() - (*connection)->opened_at >= transport::kRedialInterval) {
      connection->reset();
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
