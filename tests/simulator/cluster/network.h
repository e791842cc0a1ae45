// Simulates the network between nodes and clients. Each direction of a link can fail separately. Raft messages travel
// over InProcessNetwork. This class delivers RPCs itself, because link faults depend on the sender, and
// InProcessNetwork doesn't know who sent an RPC.
//
// Like a real RpcClient, each client keeps one connection per address, until the process at its other end dies or
// responds like the wrong node. A request that has entered a connection can arrive after its caller has given up.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_NETWORK_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_NETWORK_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "quorate/node.h"
#include "simulator/cluster/scheduler.h"
#include "simulator/cluster/wires.h"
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
  // Makes the bytes between nodes take time. Call it before the nodes start.
  void SetDistance(const Distance& distance) { wires_ = std::make_unique<Wires>(distance); }
  void SetHostState(int host, HostState state);
  // A worker's id isn't the number of its host. Returns false if that id is known already.
  bool AddWorker(NodeId id, int host) { return worker_hosts_.emplace(id.value(), host).second; }
  void SetLink(int from, int to, Link link);
  // Also ends the three faults below.
  void HealLinks();
  // The host gets no message of the controllers' quorum. Its requests and its Raft groups work.
  void StarveOfMetadata(int host) { starved_.insert(host); }
  // For `span`, some requests between nodes are held up until their callers give up, and arrive a little later.
  void StallRequests(absl::Duration span, uint64_t seed);
  // For `span`, a node's new connection to one of the two hosts leads to the other one.
  void SwapAddresses(int one, int other, absl::Duration span);
  // No request that has been abandoned so far arrives any more.
  void DropAbandonedRequests() { abandoned_from_ = last_call_ + 1; }
  // `delay` is added to each Kafka request between nodes, and again to its response.
  void DelayCalls(std::function<absl::Duration(wire::ApiKey)> delay) { delay_ = std::move(delay); }

  [[nodiscard]] bool stalls() const { return scheduler_->Now() < stalls_end_; }
  [[nodiscard]] uint64_t calls_between_nodes() const { return calls_between_nodes_; }
  [[nodiscard]] uint64_t late_requests() const { return late_requests_; }
  [[nodiscard]] uint64_t wrong_connections() const { return wrong_connections_; }

 private:
  class Client;
  class Listener;
  class PeerTransport;
  class View;
  struct Connection {
    int host = 0;
    uint64_t life = 0;  // see lives_
    Instant opened_at;
  };
  struct Packet {
    uint64_t call = 0;
    int from = 0;
    Endpoint to;
    std::string method;
    RpcRequest request;
    bool stalls = false;
    std::optional<Connection> connection = {};  // set once the request has entered one
  };
  struct PendingCall {
    Client* client = nullptr;
    int from = 0;
    int served_by = -1;  // the host that received the request, or -1 until it has arrived
    Executor::TimerId timer = Executor::kNoTimer;
    RpcReply done;
    absl::Duration response_delay = {};
    std::optional<Connection>* connection = nullptr;  // the client's, once the request has arrived
    std::string kind = {};                            // each kind of request has its own connection on the wires
  };

  [[nodiscard]] Link LinkOf(int from, int to) const;
  [[nodiscard]] int HostOfNode(int id) const { return worker_hosts_.contains(id) ? worker_hosts_.at(id) : id; }
  bool Stalls(int from, absl::string_view method, absl::string_view payload);
  int Resolve(int from, const Endpoint& to);
  void After(absl::Duration delay, void (Network::*step)(Packet), Packet packet);
  void Deliver(Packet packet);
  void DeliverAbandoned(Packet packet);
  void Respond(uint64_t call, int host, absl::StatusOr<std::string> response);
  void Complete(uint64_t call, absl::StatusOr<std::string> response);
  absl::Duration TravelTime(int from, int to, const std::string& connection, size_t bytes, bool dials);
  void ResetCallsTo(int host);
  [[nodiscard]] absl::Duration DelayOf(int from, absl::string_view method, absl::string_view payload) const;

  Scheduler* const scheduler_;
  const absl::Duration latency_;
  const std::unique_ptr<InProcessNetwork> peers_;
  std::unique_ptr<Wires> wires_;  // null if bytes take no time
  std::map<int, HostState> hosts_;
  std::map<int, int> worker_hosts_;
  std::set<int> starved_;
  std::map<std::pair<int, int>, Link> links_;
  std::map<std::pair<int, uint16_t>, Listener*> listeners_;  // by host and port
  // A machine that loses power doesn't close its connections. So this map keeps the machine's Raft transports
  // registered, without a handler, until power returns.
  std::multimap<int, std::unique_ptr<PeerHandler>> silent_transports_;
  std::map<uint64_t, PendingCall> calls_;
  std::function<absl::Duration(wire::ApiKey)> delay_;
  std::map<int, uint64_t> lives_;  // by host; rises whenever its process starts or ends
  Xoshiro random_{0};
  Instant stalls_end_;
  std::map<std::string, bool> stalled_kinds_;
  Instant swap_end_;
  std::pair<int, int> swapped_;
  uint64_t abandoned_from_ = 0;
  uint64_t late_requests_ = 0;
  uint64_t wrong_connections_ = 0;
  uint64_t last_call_ = 0;
  uint64_t calls_between_nodes_ = 0;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_NETWORK_H_
