#include "testing/trial/trial_network.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "quorate/testing/manual_executor.h"
#include "quorate/transport_adapters.h"

namespace quorate::testing {
namespace {

// A transport may lose a message, but each loss costs the harness's whole patience.
constexpr int kVainWaitsMax = 3;

class InProcessTrialHarness final : public TransportHarness {
 public:
  std::unique_ptr<TransportHost> MakeHost() override { return std::make_unique<OwnHost>(network_.get(), ++hosts_); }
  bool WaitFor(absl::FunctionRef<bool()> condition) override {
    wire_.RunUntilIdle();
    return condition();
  }

 private:
  struct OwnHost final : TransportHost {
    OwnHost(InProcessNetwork* on, uint16_t at) : network(on), port(at) { BringUp(); }
    [[nodiscard]] Endpoint endpoint() const override { return {"CONTROLLER", "trial", port}; }
    Transport* transport() override { return running.get(); }
    void TakeDown() override { running.reset(); }
    void BringUp() override { running = network->MakeTransport(endpoint()); }

    InProcessNetwork* const network;
    const uint16_t port;
    std::unique_ptr<Transport> running;
  };

  ManualClock clock_;
  ManualExecutor wire_{&clock_};
  const std::unique_ptr<InProcessNetwork> network_ = InProcessNetwork::Create(&wire_, &clock_);
  uint16_t hosts_ = 0;
};

}  // namespace

// The node calls its Transport side on the trial's thread. The adapter calls its PeerHandler side on any.
class TrialNetwork::Port final : public Transport, private PeerHandler {
 public:
  Port(TrialNetwork* network, NodeId self) : network_(*network), self_(self), host_(*network->hosts_.at(self)) {}
  ~Port() override {
    Stop();
    const MutexLock lock(network_.mutex_);
    std::erase_if(network_.arrivals_, [this](const Arrival& arrival) { return arrival.at == self_; });
  }

  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
    if (absl::Status started = host_.transport()->Start(identity, this); !started.ok()) return started;
    const MutexLock lock(network_.mutex_);
    network_.running_[self_] = handler;
    return absl::OkStatus();
  }

  void Stop() override {
    host_.transport()->Stop();
    const MutexLock lock(network_.mutex_);
    network_.running_.erase(self_);
    for (const auto& [peer, host] : network_.hosts_) {
      network_.connections_.erase({self_, peer});
      network_.OweNothingOn({self_, peer});
      network_.OweNothingOn({peer, self_});
    }
  }

  void SetPeer(NodeId peer, const Endpoint&) override {
    if (!network_.endpoints_.contains(peer)) return;
    {
      const MutexLock lock(network_.mutex_);
      network_.connections_.try_emplace({self_, peer});
    }
    host_.transport()->SetPeer(peer, network_.endpoints_.at(peer));
  }

  void ForgetPeer(NodeId peer) override {
    host_.transport()->ForgetPeer(peer);
    const MutexLock lock(network_.mutex_);
    network_.connections_.erase({self_, peer});
    network_.OweNothingOn({self_, peer});
  }

  void Send(Message message) override {
    const NodeId peer = message.to.id;
    if (network_.isolated_ == self_ || network_.isolated_ == peer) return;
    {
      const Ends ends = message.IsResponse() ? Ends(peer, self_) : Ends(self_, peer);
      const MutexLock lock(network_.mutex_);
      const Connection* const way = Find(ends);
      if (way != nullptr && network_.running_.contains(peer) &&
          (message.IsResponse() ? way->has_brought_request : way->stands)) {
        network_.owed_.push_back({ends, NameOf(message, peer), message.to.directory.is_zero()});
      }
    }
    host_.transport()->Send(std::move(message));
  }

 private:
  static std::string NameOf(const Message& message, NodeId to) {
    return absl::StrCat(message.TypeName(), " ", message.request_id, " from member ", message.from.id.value(),
                        " to member ", to.value());
  }

  Connection* Find(Ends ends) QUORATE_REQUIRES(network_.mutex_) {
    const auto found = network_.connections_.find(ends);
    return found == network_.connections_.end() ? nullptr : &found->second;
  }

  void OnMessage(Message message) override {
    const std::string name = NameOf(message, self_);
    const MutexLock lock(network_.mutex_);
    std::vector<OwedMessage>& owed = network_.owed_;
    const auto paid = std::find_if(owed.begin(), owed.end(), [&](const OwedMessage& one) { return one.name == name; });
    if (paid != owed.end()) owed.erase(paid);
    Connection* const way = Find({message.from.id, self_});
    if (way != nullptr && !message.IsResponse()) way->has_brought_request = true;
    network_.arrivals_.push_back(
        {self_, [message = std::move(message)](PeerHandler& node) { node.OnMessage(message); }});
  }

  void OnPeerConnected(NodeId peer) override {
    const MutexLock lock(network_.mutex_);
    if (Connection* const way = Find({self_, peer})) way->stands = true;
    network_.arrivals_.push_back({self_, [peer](PeerHandler& node) { node.OnPeerConnected(peer); }});
  }

  void OnPeerDisconnected(NodeId peer) override {
    const MutexLock lock(network_.mutex_);
    if (Connection* const way = Find({self_, peer})) *way = {};
    network_.OweNothingOn({self_, peer});
    network_.arrivals_.push_back({self_, [peer](PeerHandler& node) { node.OnPeerDisconnected(peer); }});
  }

  // No member has a reason to refuse another, so the adapter needn't wait for the verdict: a refusal ends the trial.
  absl::Status OnIntroduction(const PeerIntroduction& who) override {
    const MutexLock lock(network_.mutex_);
    network_.arrivals_.push_back(
        {self_, [this, who](PeerHandler& node) { network_.refusal_.Update(node.OnIntroduction(who)); }});
    return absl::OkStatus();
  }

  TrialNetwork& network_;
  const NodeId self_;
  TransportHost& host_;
};

TrialNetwork::TrialNetwork(TransportHarness* harness)
    : own_harness_(harness == nullptr ? std::make_unique<InProcessTrialHarness>() : nullptr),
      harness_(harness == nullptr ? own_harness_.get() : harness) {}

absl::Status TrialNetwork::AddHost(NodeId id) {
  hosts_[id] = harness_->MakeHost();
  if (hosts_[id] == nullptr) return absl::InternalError("MakeHost must return a host");
  endpoints_[id] = hosts_[id]->endpoint();
  return absl::OkStatus();
}

std::unique_ptr<Transport> TrialNetwork::MakeTransport(NodeId id) {
  TransportHost& host = *hosts_.at(id);
  if (std::exchange(is_down_[id], false)) host.BringUp();
  return host.transport() == nullptr ? nullptr : std::make_unique<Port>(this, id);
}

void TrialNetwork::TakeDown(NodeId id) {
  hosts_.at(id)->TakeDown();
  is_down_[id] = true;
}

void TrialNetwork::OweNothingOn(Ends ends) {
  std::erase_if(owed_, [ends](const OwedMessage& message) { return message.connection == ends; });
}

std::string TrialNetwork::FirstDebt() const {
  for (const auto& [ends, connection] : connections_) {
    if (connection.stands == running_.contains(ends.second)) continue;
    return absl::StrCat("the transport of member ", ends.first.value(), " never called ",
                        connection.stands ? "OnPeerDisconnected" : "OnPeerConnected", " for member ",
                        ends.second.value());
  }
  if (owed_.empty()) return "";
  return absl::StrCat("the transport keeps losing messages on standing connections, such as ", owed_.front().name,
                      owed_.front().lacks_directory ? ". Its addressee has no directory: check that replica keys are "
                                                      "compared with ReplicaKey::Matches, not with =="
                                                    : "");
}

bool TrialNetwork::idle() const {
  const MutexLock lock(mutex_);
  return arrivals_.empty() && FirstDebt().empty();
}

absl::Status TrialNetwork::Deliver() {
  const bool is_paid = harness_->WaitFor([this] {
    const MutexLock lock(mutex_);
    return FirstDebt().empty();
  });
  RelockableLock lock(mutex_);
  if (const std::string debt = is_paid ? "" : FirstDebt(); !debt.empty()) {
    if (++vain_waits_ >= kVainWaitsMax) return absl::DeadlineExceededError(debt);
    owed_.clear();
  }
  for (const Arrival& arrival : std::exchange(arrivals_, {})) {
    if (!running_.contains(arrival.at)) continue;
    PeerHandler& node = *running_.at(arrival.at);
    lock.Unlock();
    arrival.tell(node);
    lock.Lock();
  }
  return refusal_;
}

}  // namespace quorate::testing
