// Simulates the network between nodes and clients. Each direction of a link can fail separately. Raft messages travel
// over InProcessNetwork. This class delivers RPCs itself, because link faults depend on the sender, and
// InProcessNetwork doesn't know who sent an RPC.
#ifndef QUORATE_TESTS_CLUSTER_SIMULATOR_NETWORK_H_
#define QUORATE_TESTS_CLUSTER_SIMULATOR_NETWORK_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "cluster_simulator/scheduler.h"
#include "quorate/node.h"
#include "wire/api.h"

namespace quorate::cluster_simulator {

inline constexpr int kClientHost = 0;  // nodes are hosts 1, 2, …

enum class Link : uint8_t {
  kUp,
  kDropping,   // packets vanish
  kRejecting,  // a firewall refuses new calls in this direction only
};

enum class HostState : uint8_t {
  kRunning,
  kProcessGone,  // the machine refuses connections
  kPoweredOff,   // the machine doesn't respond at all
};

Endpoint BrokerEndpointOf(int host);
Endpoint ControllerEndpointOf(int host);

class Network {
 public:
  Network(Scheduler* scheduler, absl::Duration latency);
  ~Network();

  // Returns the network interface for one process. The process's handlers and callbacks wait while `gate` is closed.
  std::shared_ptr<NodeNetwork> Attach(int host, const Gate* gate);
  void SetHostState(int host, HostState state);
  void SetLink(int from, int to, Link link);
  void HealLinks();
  // `delay` is added to each Kafka request between nodes, and again to its response.
  void DelayCalls(std::function<absl::Duration(wire::ApiKey)> delay) { delay_ = std::move(delay); }

  [[nodiscard]] uint64_t calls_between_nodes() const { return calls_between_nodes_; }

 private:
  class Client;
  class Listener;
  class PeerTransport;
  class View;
  struct PendingCall {
    Client* client = nullptr;
    int from = 0;
    int served_by = -1;  // the host that received the request, or -1 until it has arrived
    Executor::TimerId timer = Executor::kNoTimer;
    RpcReply done;
    absl::Duration response_delay = {};
  };

  [[nodiscard]] Link LinkOf(int from, int to) const;
  void Deliver(uint64_t call, const Endpoint& to, const std::string& method, RpcRequest request);
  void Respond(uint64_t call, int host, absl::StatusOr<std::string> response);
  void Complete(uint64_t call, absl::StatusOr<std::string> response);
  void ResetCallsTo(int host);
  [[nodiscard]] absl::Duration DelayOf(int from, absl::string_view method, absl::string_view payload) const;

  Scheduler* const scheduler_;
  const absl::Duration latency_;
  const std::unique_ptr<InProcessNetwork> peers_;
  std::map<int, HostState> hosts_;
  std::map<std::pair<int, int>, Link> links_;
  std::map<std::string, Listener*> listeners_;
  // A machine that loses power doesn't close its connections. So this map keeps the machine's Raft transport
  // registered, without a handler, until power returns.
  std::map<int, std::unique_ptr<PeerHandler>> silent_transports_;
  std::map<uint64_t, PendingCall> calls_;
  std::function<absl::Duration(wire::ApiKey)> delay_;
  uint64_t last_call_ = 0;
  uint64_t calls_between_nodes_ = 0;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_CLUSTER_SIMULATOR_NETWORK_H_
