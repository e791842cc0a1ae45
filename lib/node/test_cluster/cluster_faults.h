// File: node/test_cluster/cluster_faults.h
//
// The faults that a TestCluster injects. ClusterFaults applies the faults by wrapping each node's Kafka request
// handlers and each node's network. Nodes outside a TestCluster have no such wrappers.
//
// An isolated node keeps its ports open, so that the other nodes don't conclude that it has died. Its Raft messages are
// dropped and its RPCs fail. Its Kafka connections, both incoming and outgoing, break at their next request or
// response.
//
// Thread-safe. The ClusterFaults object must outlive the nodes.
#ifndef QUORATE_NODE_TEST_CLUSTER_CLUSTER_FAULTS_H_
#define QUORATE_NODE_TEST_CLUSTER_CLUSTER_FAULTS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "base/mutex.h"
#include "cluster/server/api_table.h"
#include "node/api_hook.h"
#include "quorate/node.h"
#include "quorate/test_cluster.h"

namespace quorate::node {

// The client id of TestCluster's own requests, which are exempt from injected errors and delays.
inline constexpr char kTestClusterClientId[] = "quorate-test-cluster";

class ClusterFaults final : public ApiHook {
 public:
  void Install(NodeId node, kafka::ApiTable* table) override;
  std::shared_ptr<NodeNetwork> Wrap(NodeId node, std::shared_ptr<NodeNetwork> network);

  void AddFailure(const RequestFailure& failure);
  int PendingFailures();
  void ClearFailures();
  // Sets the delay for the node's future responses to clients. Also sends the responses that an earlier delay is
  // still holding back.
  void SetDelay(NodeId node, absl::Duration delay);
  void SetIsolated(NodeId node, bool isolated);
  bool IsIsolated(NodeId node);
  // Stops the node's listeners, so that its ports refuse connections.
  void ClosePorts(NodeId node);

 private:
  class FaultyExchange;
  class FaultyListener;
  class FaultyNetwork;

  struct DelayedResponse {
    std::shared_ptr<kafka::Exchange> exchange;
    std::vector<BufferSlice> frame;
  };
  struct NodeFaults {
    bool isolated = false;
    absl::Duration delay;
    std::map<uint64_t, DelayedResponse> delayed;
  };

  std::optional<RequestFailure> TakeFailure(NodeId node, wire::ApiKey api);
  void Respond(NodeId node, DelayedResponse response);
  void SendDelayed(NodeId node, uint64_t id);

  Mutex mutex_;
  std::vector<RequestFailure> failures_ QUORATE_GUARDED_BY(mutex_);  // oldest first
  std::map<NodeId, NodeFaults> nodes_ QUORATE_GUARDED_BY(mutex_);
  uint64_t last_delayed_ QUORATE_GUARDED_BY(mutex_) = 0;
  Mutex listeners_mutex_;  // a separate lock, because stopping a listener waits for its handlers, which take mutex_
  std::multimap<NodeId, NodeListener*> listeners_ QUORATE_GUARDED_BY(listeners_mutex_);
  // Sends the delayed responses; null until a response is first delayed. Declared last, so that it is destroyed before
  // the members that its tasks use.
  std::unique_ptr<Executor> timers_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_TEST_CLUSTER_CLUSTER_FAULTS_H_
