// The network of a CoreCluster: the address of each node, the fate of each message, and connections that come and go.
#ifndef QUORATE_TESTS_RAFT_CLUSTER_NETWORK_H_
#define QUORATE_TESTS_RAFT_CLUSTER_NETWORK_H_

#include <cstdint>
#include <set>
#include <utility>

#include "raft/cluster_nodes.h"

namespace quorate::raft {

class ClusterNetwork {
 public:
  explicit ClusterNetwork(ClusterNodes& nodes) : nodes_(nodes) {}

  // The stopped node gets another port, and whom others knew under the old one is gone.
  void Move(int id);
  void OnPeer(DrivenCore& driven, const PeerAddress& peer);
  void Isolate(int id);
  // Breaks the connection that `from` opened to `to`, and says so; the messages in flight are lost.
  void Disconnect(int from, int to);
  void Connect(int from, int to);
  void OnSend(DrivenCore& n, const Message& message);
  // The other nodes connect to the one that has started.
  void OnStart(int id);
  void CutLink(int from, int to) { cut_.insert({from, to}); }
  void HealLinks() { cut_.clear(); }
  // From now on old addresses lead to whoever moved from there, too: an operator's last resort when voters that can't
  // find each other would have to elect somebody to learn where they are.
  void KeepFormerAddresses() { keep_former_addresses_ = true; }

 private:
  int NodeAt(const Endpoint& endpoint) const;  // 0: nobody
  void ConnectLater(ClusterNode& n, NodeId peer, const Endpoint& endpoint);
  void Deliver(int to, const Message& message);

  ClusterNodes& nodes_;

  std::set<std::pair<int, int>> cut_;
  uint16_t moves_ = 0;
  bool keep_former_addresses_ = false;
};

}  // namespace quorate::raft

#endif  // QUORATE_TESTS_RAFT_CLUSTER_NETWORK_H_
