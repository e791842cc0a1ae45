// File: controller/absent_nodes.h
//
// Rebuilds the replicas that an application's node has taken with it, once the node has been fenced or unregistered for
// ControllerConfig::replace_absent_replicas_after. Each rebuild is an ordinary reassignment, so the old replica goes
// only when the new one is in sync. A new controller waits the whole delay again.
//
// A node that runs may still be unable to take replicas of Raft groups. It is *stalled* once it has completed none of
// its copies for a while, and other nodes then get them.
//
// Not thread-safe; owned by the controller.
#ifndef QUORATE_CONTROLLER_ABSENT_NODES_H_
#define QUORATE_CONTROLLER_ABSENT_NODES_H_

#include <map>
#include <vector>

#include "controller/config.h"
#include "controller/draft.h"
#include "quorate/environment.h"

namespace quorate::controller {

class AbsentNodes {
 public:
  explicit AbsentNodes(const ControllerConfig& config) : config_(config) {}

  void Clear();
  // Call it when the node is in service again.
  void Forget(NodeId node);
  // Finds the absent nodes. Returns whether overdue() has changed.
  bool Update(const MetadataImage& image, Instant now);
  [[nodiscard]] bool empty() const { return since_.empty(); }
  // The nodes whose replicas are to be replaced.
  [[nodiscard]] const ReplicaList& overdue() const { return overdue_; }
  // Begins the next few reassignments of replicated partitions and Raft groups.
  void Rebuild(Instant now, Draft& draft);

 private:
  using Copies = std::map<NodeId, std::vector<PartitionId>>;  // under way, by their target

  Copies Rebuild(TopicKind kind, int rebuilds_max, const ReplicaList& stalled, Draft& draft) const;
  void FindStalled(Copies copies, const MetadataImage& image, Instant now);

  const ControllerConfig& config_;
  std::map<NodeId, Instant> since_;
  ReplicaList overdue_;
  struct Progress {
    Copies copies;
    std::map<NodeId, Instant> last;  // of the nodes with copies
    ReplicaList stalled;
    absl::Duration patience;
  };
  Progress groups_;
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_ABSENT_NODES_H_
