// The network of a CoreCluster. It knows each node's address, delays or drops messages, and opens and breaks
// connections.
#ifndef QUORATE_TESTS_RAFT_CLUSTER_NETWORK_H_
#define QUORATE_TESTS_RAFT_CLUSTER_NETWORK_H_

#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "raft/cluster_nodes.h"

namespace quorate::raft {

class ClusterNetwork {
 public:
  explicit ClusterNetwork(ClusterNodes& nodes) : nodes_(nodes) {
    if (nodes.options().protocol == TestedProtocol::kHost) MonitorLinks();
  }

  // Gives a stopped node a new port. Messages to the old port no longer reach the node.
  void Move(int id);
  void OnPeer(DrivenCore& driven, const PeerAddress& peer);
  void Isolate(int id);
  // Tells node `from` that its connection to `to` has broken. The messages in flight still arrive.
  void Disconnect(int from, int to);
  void Connect(int from, int to);
  void OnSend(DrivenCore& n, const Message& message);
  // Monitored links report a lost message to both ends.
  void NoteLoss(int from, int to) { lossy_.insert({{from, to}, {to, from}}); }
  // Connects the other nodes to node `id`, which has just started.
  void OnStart(int id);
  void CutLink(int from, int to) { cut_.insert({from, to}); }
  void HealLinks() { cut_.clear(); }
  // From now on, the link carries one message at a time, at this rate.
  void LimitBandwidth(int from, int to, uint64_t bytes_per_second) { slow_[{from, to}] = {bytes_per_second, {}}; }
  // From now on, when a node searches for the leader, the responses overtake the messages queued on a slow link. This
  // simulates a search that uses a second connection, to a bootstrap server.
  void LetSearchesOvertake() { searches_overtake_ = true; }
  // From now on, a slow link reports the parts of a response, and requests have a connection of their own, as over TCP.
  void ReportParts() { reports_parts_ = true; }
  // From now on, each message on the link arrives this much later.
  void AddLatency(int from, int to, absl::Duration latency) { latencies_[{from, to}] = latency; }
  // From now on, messages to a node's former addresses reach the node too. Voters that have moved can deadlock: they
  // need an election to learn each other's new addresses, but can't hold an election until they reach each other. This
  // method simulates an operator who resolves that deadlock.
  void KeepFormerAddresses() { keep_former_addresses_ = true; }

 private:
  static constexpr size_t kPartBytes = 1'500;

  struct SlowLink {
    uint64_t bytes_per_second = 0;
    Instant free_at;
  };

  // Returns the time at which the message's last byte has left the sender.
  Instant Transmit(int from, int to, const Message& message);
  void SendPart(int from, int to, IncarnationId process, Instant sent);
  int NodeAt(const Endpoint& endpoint) const;  // returns the node's id, or 0 if no node has that address
  void ConnectLater(ClusterNode& n, NodeId peer, const Endpoint& endpoint);
  void Deliver(int to, const Message& message);
  // Keeps the promise of EngineConfig::links_are_monitored, at every heartbeat from now on.
  void MonitorLinks();

  ClusterNodes& nodes_;

  std::set<std::pair<int, int>> cut_;
  std::set<std::pair<int, int>> lossy_;
  std::map<std::pair<int, int>, int> silent_beats_;
  std::map<std::pair<int, int>, SlowLink> slow_;
  std::map<std::pair<int, int>, absl::Duration> latencies_;
  std::set<std::pair<int, uint64_t>> searches_;  // the sender and id of each request that searched for the leader
  bool searches_overtake_ = false;
  bool reports_parts_ = false;
  uint16_t moves_ = 0;
  bool keep_former_addresses_ = false;
};

}  // namespace quorate::raft

#endif  // QUORATE_TESTS_RAFT_CLUSTER_NETWORK_H_
