// File: node/status_board.h
//
// Holds a node's status. The node's components update the status, and the application's threads can wait for changes.
//
// Thread-safe.
#ifndef QUORATE_NODE_STATUS_BOARD_H_
#define QUORATE_NODE_STATUS_BOARD_H_

#include <condition_variable>
#include <mutex>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "base/cluster_identity.h"
#include "quorate/node.h"
#include "raft/engine_core.h"

namespace quorate::node {

class StatusBoard {
 public:
  // `change` runs under the lock.
  void Update(absl::FunctionRef<void(NodeStatus&)> change);
  // Call it when this node has applied a record of `epoch`.
  void SetMetadataEpoch(Epoch epoch);
  // Call it when the node shuts down. It ends all current and future waits.
  void EndWaits();

  [[nodiscard]] NodeStatus Get() const;
  void SetIdentity(const ClusterId& cluster, const raft::HistoryStatus& history);
  [[nodiscard]] ClusterIdentity identity() const;  // what this node tells quorate's own clients
  absl::Status WaitUntilBrokerRunning(absl::Duration timeout);
  // Waits until the quorum has a leader that has committed a record in its epoch. On a timeout, the callback
  // `why_no_leader` supplies the error message. The lock isn't held during that callback.
  absl::Status WaitUntilQuorumUsable(absl::Duration timeout, absl::FunctionRef<std::string()> why_no_leader);

 private:
  mutable std::mutex mutex_;  // guards state_, identity_, metadata_epoch_ and ends_
  NodeStatus state_;
  ClusterIdentity identity_;
  Epoch metadata_epoch_;
  bool ends_ = false;  // the node is shutting down, so all waits end
  std::condition_variable changed_;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_STATUS_BOARD_H_
