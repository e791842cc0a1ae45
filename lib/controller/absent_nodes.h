// File: controller/absent_nodes.h
//
// Rebuilds the replicas that an application's node has taken with it, once the node has been fenced or unregistered for
// ControllerConfig::replace_absent_replicas_after. Each rebuild is an ordinary reassignment, so the old replica goes
// only when the new one is in sync. A new controller waits the whole delay again.
//
// Not thread-safe; owned by the controller.
#ifndef QUORATE_CONTROLLER_ABSENT_NODES_H_
#define QUORATE_CONTROLLER_ABSENT_NODES_H_

#include <map>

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
  void Rebuild(Draft& draft) const;

 private:
  void Rebuild(TopicKind kind, int rebuilds_max, Draft& draft) const;

  const ControllerConfig& config_;
  std::map<NodeId, Instant> since_;
  ReplicaList overdue_;
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_ABSENT_NODES_H_
